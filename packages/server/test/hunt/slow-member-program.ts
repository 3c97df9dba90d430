/** Three members on disks, and a fourth machine with one default client for each of them. */
import { EventEmitter, once } from 'node:events';
import { setTimeout as sleep } from 'node:timers/promises';
import { connect } from '@polder/client';
import { startMember } from '../../src/embed/member/member.ts';
import { oracle } from './current-oracle.ts';
import { CLIENT_PORT, PEER_PORT } from './hosts.ts';

const machine = Number(process.env.MEMBER);
const { consensus, valueBytes, cause, options } = oracle.config;

async function runMember() {
  const member = await startMember({
    consensus,
    name: `m${machine}`,
    dataDirectory: '/data',
    storage: 'memory',
    members: oracle.ids.map((id) => {
      const host = `member-${id}`;
      return { id, name: `m${id}`, peerHost: host, clientHost: host, peerPort: PEER_PORT, clientPort: CLIENT_PORT };
    }),
    logTo: { write: (line) => oracle.log(machine, line) },
    ...options,
  });
  oracle.members[machine] = member;
}

async function runClient(id) {
  const store = await connect([`member-${id}:${CLIENT_PORT}`], {
    timeout: '20s',
    onConnection: ({ reason }) => /far slower/.test(reason) && oracle.onClientMoved(id, reason),
  });
  const lock = await store.lock(`lock/${id}`);
  lock.signal.addEventListener('abort', () => oracle.onLockLost(lock.signal.reason));
  const lease = await store.lease({ ttl: '15s', keepAlive: false });
  await store.put(`dead/${id}`, '', { lease });
  oracle.onClientReady();
  const changes = new EventEmitter().setMaxListeners(0);
  let watchedRevision = 0;
  void (async () => {
    for await ({ revision: watchedRevision } of store.watch(`watched/${id}`)) changes.emit('change');
  })();
  const value = new Uint8Array(valueBytes);
  const calls = {
    put: () => store.put(`key/${id}`, value),
    get: async () => (await store.range({ prefix: 'dead/' })).entries.length === 0 && oracle.onLeaseExpired(),
    watch: async () => {
      const { revision } = await store.put(`watched/${id}`, '');
      while (watchedRevision < revision) await once(changes, 'change');
    },
    register: () => store.registers.write(`key/${id}`, value, { level: 'strong' }),
  };
  // Calls begin at random times, whether or not earlier ones have ended, so that pauses get their share of them.
  const repeat = async (kind) => {
    for (; oracle.phase !== 'done'; await sleep(Math.random() * 2 * oracle.config.intervalMs)) {
      const sample = oracle.beginCall(`${kind} of client ${id}`);
      calls[kind]().then(
        () => (sample.us = oracle.nowUs - sample.startUs),
        (error) => oracle.onError(kind, error),
      );
    }
  };
  await Promise.all(oracle.config.calls.map(repeat));
}

// The oracle acts only after events, so it needs these to time the pauses.
if (!oracle.ids.includes(machine) && cause === 'quota') setInterval(() => {}, 5);
await (oracle.ids.includes(machine) ? runMember() : Promise.all(oracle.ids.map(runClient)));
