/** A user's service that embeds a replicated list, and restarts its member whenever that stops. */
import { setTimeout as sleep } from 'node:timers/promises';
import { startReplicatedOnDisk } from '../../embed/state-machine/disk/replicated-on-disk.ts';
import { startReplicated } from '../../embed/state-machine/replicated.ts';
import { oracle } from './current-oracle.ts';
import { PEER_PORT } from './hosts.ts';
import { AsyncDiskList, DiskList, MemoryList } from './lists.ts';
import { notAppliedError, serveOperations } from './operation-server.ts';

const LIMIT = { timeoutMs: 2_000 };
const DISK_FAILURE = /EIO|ENOSPC|DiskFull|DiskError/;

const machine = Number(process.env.MEMBER);
const { kind, ...config } = oracle.config;
const options = {
  ...config,
  name: `m${machine}`,
  members: [1, 2, 3].map((id) => ({ id, name: `m${id}`, peerHost: `member-${id}`, peerPort: PEER_PORT })),
  dataDirectory: '/data/list',
  logTo: { write: (line) => oracle.log(machine, line) },
};
const start = {
  memory: () => startReplicated({ ...options, compareStatesMs: 700, stateMachine: () => new MemoryList() }),
  disk: () => startReplicatedOnDisk({ ...options, stateMachine: () => new DiskList() }),
  asyncDisk: () => startReplicatedOnDisk({ ...options, stateMachine: () => new AsyncDiskList() }),
}[kind];
let member = null;
let idleSessions = [];
const stopController = new AbortController();

function requireMember() {
  if (member === null) throw notAppliedError('Starting');
  return member;
}

async function appendInSession(value) {
  const sessions = idleSessions;
  const openSession = () =>
    requireMember()
      .session(undefined, LIMIT)
      .catch(({ code }) => Promise.reject(notAppliedError(code)));
  const session = sessions.pop() ?? (await openSession());
  await session.propose(value, { timeoutMs: 4_000 });
  sessions.push(session);
}

serveOperations({
  read: () => requireMember().read((items) => [...items], LIMIT),
  async append({ value }) {
    await (value % 2 === 0 ? requireMember().propose(value, LIMIT) : appendInSession(value));
    return value;
  },
  snapshot: () => requireMember().snapshot(LIMIT),
  backup: () => requireMember().backup('/data/backup', LIMIT),
  transfer: async () => void (await requireMember().transferLeadership(undefined, LIMIT)),
});
polder.exposeRole(() => ({ leads: member?.status().role === 'leader', ready: Boolean(member?.leader()) }));
oracle.readStates[machine] = () => member?.leader() && `${member.status().appliedIndex} ${member.readLocal(String)}`;
process.on('SIGTERM', async () => {
  stopController.abort();
  await member?.close();
  process.exit(0);
});

for (; !stopController.signal.aborted; await sleep(1_000)) {
  const error = await start().then(
    (started) => (member = started).stopped,
    (failure) => failure,
  );
  member = null;
  idleSessions = [];
  if (stopController.signal.aborted) break;
  oracle.note(`${machine} has stopped: ${error.code} ${error.message}`);
  if (!DISK_FAILURE.test(`${error.code} ${error.message}`))
    oracle.fail('No stop', `m${machine}: ${error.code} ${error.stack}`);
  if (/EIO.*sync|sync.*EIO/.test(error.message)) {
    // After a failed sync, the page cache shows bytes that the disk lacks, so the manual asks for a reboot.
    oracle.after(1, { type: 'crash', member: machine, power: true });
    oracle.after(500_000, { type: 'restart', member: machine });
  }
}
