/** A member with its clients, which have default settings: a lock holder, a reader, and writers that never slow down. */
import { createPrivateKey, createPublicKey } from 'node:crypto';
import { setTimeout as sleep } from 'node:timers/promises';
import { connect, inProcess } from '@polder/client';
import { startMember } from '../../src/embed/member/member.ts';
import { oracle } from './current-oracle.ts';
import { CLIENT_PORT, PEER_PORT } from './hosts.ts';

const TRIES = 3;
/** What precedes the 32 bytes of an Ed25519 key in PKCS #8 (RFC 8410). */
const KEY_PREFIX = Buffer.from('302e020100300506032b657004220420', 'hex');

function createSigningOptions() {
  const getKey = (id) =>
    createPrivateKey({ key: Buffer.concat([KEY_PREFIX, Buffer.alloc(32, id)]), format: 'der', type: 'pkcs8' });
  const getPublicKey = (id) => createPublicKey(getKey(id)).export({ format: 'pem', type: 'spki' });
  return {
    privateKey: getKey(machine).export({ format: 'pem', type: 'pkcs8' }),
    publicKeys: Object.fromEntries(oracle.ids.map((id) => [`m${id}`, getPublicKey(id)])),
  };
}

const machine = Number(process.env.MEMBER);
const { consensus, target, level, keys, valueBytes, usesGrpc } = oracle.config;
const member = await startMember({
  consensus,
  name: `m${machine}`,
  dataDirectory: null,
  ...(consensus === 'pbft' && { signing: createSigningOptions() }),
  members: oracle.ids.map((id) => {
    return { id, name: `m${id}`, peerHost: `member-${id}`, peerPort: PEER_PORT, clientPort: CLIENT_PORT };
  }),
  logTo: { write: (line) => oracle.log(machine, line) },
});
const store = await connect([`127.0.0.1:${CLIENT_PORT}`]);
const writer = usesGrpc ? store : inProcess(member);
const lock = await store.lock(`lock/${machine}`);
lock.signal.addEventListener('abort', () => oracle.failAt(machine, 'Locks survive', lock.signal.reason.message));

const value = new Uint8Array(valueBytes);

async function writeWithRetries(key) {
  oracle.openCalls++;
  for (let tries = 0; tries < TRIES; tries++) {
    try {
      await (target === 'store' ? writer.put(key, value) : writer.registers.write(key, value, { level }));
      oracle.onWriteApplied();
      break;
    } catch (error) {
      oracle.onWriteFailed(error);
    }
  }
  oracle.openCalls--;
}

async function probeRecovery() {
  await store.put('small', '');
  await store.get('small');
  if (target === 'registers') await store.registers.write('small', '', { level: 'strong' });
  oracle.recovered.add(machine);
}

// A holder that died just before the overload.
const lease = BigInt(machine);
await member.propose({ type: 'leaseGrant', id: lease, ttlSeconds: 5 }, {});
await member.propose({ type: 'put', key: Buffer.from(`dead/${machine}`), value: Buffer.alloc(0), lease }, {});
oracle.members[machine] = member;

setInterval(() => {
  if (oracle.phase !== 'overload') return;
  store.range({ prefix: 'dead/' }).then(
    ({ entries }) => entries.length === 0 && oracle.onLeasesExpired(),
    (error) => oracle.failAt(machine, 'Reads succeed', error.message),
  );
}, 1_000);

for (let count = 0; oracle.phase !== 'probe'; await sleep(oracle.config.burstMs))
  for (; count < oracle.countDueWrites(machine); count++) void writeWithRetries(`large/${machine}/${count % keys}`);
await probeRecovery().catch((error) => oracle.note(`m${machine}: ${error.message}`));
