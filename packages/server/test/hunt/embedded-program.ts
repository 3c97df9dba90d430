/** A user's service that embeds a replicated list, and restarts its member whenever that stops. */
import { setTimeout as sleep } from 'node:timers/promises';
import { restoreReplicated } from '../../src/embed/state-machine/backup.ts';
import { startReplicatedOnDisk } from '../../src/embed/state-machine/disk/replicated-on-disk.ts';
import { startReplicated } from '../../src/embed/state-machine/replicated.ts';
import { oracle } from './current-oracle.ts';
import { installProbes } from './guarantee-probes.ts';
import { PEER_PORT } from './hosts.ts';
import { AsyncDiskList, DiskList, MemoryList } from './lists.ts';
import { notAppliedError, oneAtATime, serveOperations } from './operation-server.ts';
import { SessionHolder } from './session-holder.ts';

const LIMIT = { timeoutMs: 2_000 };
const DISK_FAILURE = /EIO|ENOSPC|DiskFull|DiskError/;

const machine = Number(process.env.MEMBER);
const { kind, survivor, ...config } = oracle.config;
const toAddresses = (number, id = number) => {
  return { id, name: `m${number}`, peerHost: `member-${number}`, peerPort: PEER_PORT };
};
const options = {
  ...config,
  name: `m${machine}`,
  members: [1, 2, 3].map((id) => toAddresses(id)),
  dataDirectory: '/data/list',
  logTo: { write: (line) => oracle.log(machine, line) },
};
const start = {
  memory: () => startReplicated({ ...options, compareStatesMs: 700, stateMachine: () => new MemoryList() }),
  disk: () => startReplicatedOnDisk({ ...options, stateMachine: () => new DiskList() }),
  asyncDisk: () => startReplicatedOnDisk({ ...options, stateMachine: () => new AsyncDiskList() }),
}[kind];
let member = null;
let holder = null;
const stopController = new AbortController();

function requireMember() {
  if (member === null) throw notAppliedError('Starting');
  return member;
}

async function append(target, item, limit) {
  oracle.onItem(item, await oracle.trackWrite('list', item, target.propose(item, limit)));
}

const appendInSession = oneAtATime(async (item) => {
  requireMember();
  const current = holder;
  let isSent = false;
  const send = (session, command, limit) => {
    isSent = command === item;
    return append(session, command, limit);
  };
  // An open command comes first.
  while (!isSent)
    await current
      .step(item, LIMIT, send)
      .catch((error) => Promise.reject(isSent ? error : notAppliedError(error.code)));
});

async function waitUntil(condition) {
  while (!condition()) await sleep(100);
}

async function restartWith(changes) {
  Object.assign(options, changes);
  const stopped = member;
  await stopped.close({ graceful: false });
  await waitUntil(() => member !== null && member !== stopped);
}

/** Once the members agree, two of them are lost. The survivor recovers and is restored, and new members take their machines. */
async function loseMajority() {
  await waitUntil(() => oracle.isRecovering);
  const others = [1, 2, 3].filter((number) => number !== survivor);
  if (machine !== survivor) {
    const self = toAddresses(machine, 4 + others.indexOf(machine));
    return restartWith({ join: true, members: [self], dataDirectory: '/data/joined' });
  }
  const items = member.readLocal(String);
  await restartWith({ recover: true });
  // The option is still set, and must do nothing the second time.
  await restartWith({});
  if ((await member.propose(0).catch((error) => error.code)) !== 'Recovered')
    oracle.fail('Recovery', `m${machine} writes after its recovery`);
  await member.backup('/data/recovered');
  const stateMachine = { disk: () => new DiskList(), asyncDisk: () => new AsyncDiskList() }[kind];
  const restored = { name: options.name, dataDirectory: '/data/restored' };
  await restoreReplicated({ ...restored, file: '/data/recovered', ...(stateMachine && { stateMachine }) });
  await restartWith({ ...restored, recover: false, members: [toAddresses(machine)] });
  await member.read(String);
  await restartWith({
    members: [toAddresses(machine), ...others.map((number, index) => toAddresses(number, 4 + index))],
  });
  for (const { name, peerHost, peerPort } of others.map((number) => toAddresses(number))) {
    await sleep(1_000);
    await member.membership.add({ peerHost, peerPort });
    await member.membership.promote(name);
  }
  if ((await member.read(String)) !== items || member.membership.list().length !== 3)
    oracle.fail('Recovery', `m${machine} has lost items or members`);
  oracle.hasRecovered = true;
  polder.reached('a survivor recovers');
}

installProbes(machine);
if (survivor !== null) loseMajority().catch((error) => oracle.fail('Recovery', error.stack));
serveOperations({
  read: () => requireMember().read((items) => [...items], LIMIT),
  async append({ value }) {
    await (value % 2 === 0 ? append(requireMember(), value, LIMIT) : appendInSession(value));
    return value;
  },
  snapshot: () => requireMember().snapshot(LIMIT),
  backup: () => requireMember().backup('/data/backup', LIMIT),
  async transfer() {
    const { name } = await requireMember().transferLeadership(undefined, LIMIT);
    if (name === options.name) oracle.fail('Transfer', `${name} has handed over to itself`);
  },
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
    (started) => {
      member = started;
      holder = new SessionHolder(machine, member);
      return member.stopped;
    },
    (failure) => failure,
  );
  member = null;
  if (stopController.signal.aborted) break;
  if (error === null) continue;
  oracle.note(`${machine} has stopped: ${error.code} ${error.message}`);
  if (!DISK_FAILURE.test(`${error.code} ${error.message}`))
    oracle.fail('No stop', `m${machine}: ${error.code} ${error.stack}`);
}
