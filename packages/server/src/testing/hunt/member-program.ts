/** A host of the cluster: the loop of `polder serve`, under a service manager that restarts it after a second. */
import { existsSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { KvStateMachine } from '@polder/core/kv';
import { runMember } from '../../embed/member/run-member.ts';
import { FileDisk } from '../../storage/disk/file-disk.ts';
import { BUGS } from './bugs.ts';
import { oracle } from './current-oracle.ts';
import { FileStorage } from './file-storage.ts';
import { CLIENT_PORT, PEER_PORT } from './hosts.ts';

/** How long a removed member may take to notice, before the operator stops it. */
const REMOVAL_GRACE_US = 8_000_000;
/** The number of seconds for which a suspect log may block the cluster, before the operator uses `trustLog`. */
const TRUST_AFTER_CHECKS = 5;
const EXPECTED_STOPS = /^(DiskError|DiskFull|CorruptSnapshot)$/;

const [, , name] = process.argv;
const { config } = oracle;
const stopController = new AbortController();
const environment = {
  signal: stopController.signal,
  replacementIntervalMs: 3_000,
  sizes: config.sizes,
  createStorage: (options) => new FileStorage(options),
};
let member = null;
let isLogSuspect = false;
let trustLog = false;
let blockedChecks = 0;

const toAddresses = (host, id) => {
  return { id, name: host, peerHost: host, clientHost: host, peerPort: PEER_PORT, clientPort: CLIENT_PORT };
};

function log(line) {
  const { code, msg } = JSON.parse(line);
  isLogSuspect ||= code === 'SuspectLog';
  if (code === 'AwaitsAdmission') oracle.lostHosts.add(name);
  if (/^(SetAside|Admitted|SuspectLog|LogTruncated|CorruptCluster)$/.test(code)) polder.reached(code);
  if (/hashes differ/.test(msg) && oracle.divergedHost === null) oracle.fail('No false alarm', `${name}: ${line}`);
  if (/hashes agree/.test(msg) && oracle.divergedHost !== null)
    oracle.fail('Different data never agree', `${name}: ${line}`);
  oracle.log(name, line);
}

function getRegistersStatus() {
  try {
    return member?.registers.status();
  } catch {
    // A member has no registers until it has joined.
    return undefined;
  }
}

/** Flips a bit in the first quarter of a file, so that intact bytes follow it. */
function damageFile(dataDirectory, kind) {
  const folder = kind === 'registers' ? join(dataDirectory, kind) : dataDirectory;
  const pattern = kind === 'snapshot' ? /^snapshot-/ : /\.wal$/;
  const file = (existsSync(folder) ? readdirSync(folder) : []).find((each) => pattern.test(each));
  if (file === undefined) return;
  const bytes = readFileSync(join(folder, file));
  bytes[bytes.length >> 2] ^= 4;
  writeFileSync(join(folder, file), bytes, { flush: true });
  oracle.note(`${name}: a bit of ${join(folder, file)} flips`);
}

/** Does once a second what the manual asks of an operator, and the damage that the oracle has ordered. */
function supervise(placement, dataDirectory) {
  const folder = oracle.deleteWhileRunning[name];
  delete oracle.deleteWhileRunning[name];
  if (folder !== undefined) rmSync(join(dataDirectory, folder), { recursive: true, force: true });
  const isRemoved = oracle.nowUs > placement.removedAtUs + REMOVAL_GRACE_US;
  const needsRestart = oracle.isHealed && /EIO|ENOSPC/.test(getRegistersStatus()?.failure);
  // A log that was only torn is safe to trust.
  const isSuspect = (isLogSuspect && member.leader() === null) || getRegistersStatus()?.isLogSuspect;
  const isBlocked = isSuspect && oracle.lostHosts.size > 0 && !oracle.lostHosts.has(name);
  blockedChecks = oracle.isHealed && isBlocked ? blockedChecks + 1 : 0;
  trustLog ||= blockedChecks === TRUST_AFTER_CHECKS;
  if (isRemoved || needsRestart || blockedChecks === TRUST_AFTER_CHECKS) void member.close();
}

/** Resolves with the error that stopped the member, or with null. */
function serve(placement, options) {
  let timer;
  return runMember(options, environment, (current) => {
    member = current;
    if (member === null) return clearInterval(timer);
    oracle.members[name] = member;
    timer = setInterval(() => supervise(placement, options.dataDirectory), 1_000);
  });
}

async function runPlacement(placement) {
  const dataDirectory = `/data/${placement.directory}`;
  try {
    if (name in oracle.damageAtStart) damageFile(dataDirectory, oracle.damageAtStart[name]);
  } catch {
    // A planned disk error has hit the damage itself.
  }
  delete oracle.damageAtStart[name];
  const founders = [1, 2, 3].map((id) => toAddresses(`m${id}`, id));
  const error = await serve(placement, {
    ...(placement.id === undefined
      ? { members: founders }
      : { join: true, members: [toAddresses(name, placement.id)] }),
    name,
    dataDirectory,
    storage: config.hasStoreOnDisk ? 'lmdb' : 'memory',
    autoReplace: true,
    trustLog,
    consensus: config.consensus,
    leaseReads: config.leaseReads,
    registers: { buckets: [{ prefix: 'siblings/', admits: 'siblings' }] },
    logTo: { write: log },
  }).catch((failure) => failure);
  oracle.members[name] = null;
  oracle.note(`${name} has stopped: ${error?.code} ${error?.message}`);
  const isExpected =
    error === null || EXPECTED_STOPS.test(error.code) || (error.code === 'Removed' && placement.isLeaving);
  if (!isExpected && !stopController.signal.aborted) oracle.fail('No stop', `${name}: ${error.code} ${error.stack}`);
}

function reportMemberIds() {
  const { recordMemberId } = FileDisk.prototype;
  FileDisk.prototype.recordMemberId = function (id) {
    // An empty directory may try its predecessor's initial id, which its peers refuse.
    if (this.identity.replaces) oracle.onMemberId(id, this.identity.directory);
    recordMemberId.call(this, id);
  };
}

/** Makes this member store another value than its peers. */
function diverge() {
  const { apply } = KvStateMachine.prototype;
  KvStateMachine.prototype.apply = function (entry) {
    const command = Buffer.from(Buffer.from(entry.command).toString('latin1').replace('right', 'wrong'), 'latin1');
    return apply.call(this, { ...entry, command });
  };
}

BUGS[oracle.bug]?.();
reportMemberIds();
if (oracle.divergedHost === name) diverge();
oracle.members[name] = null;
polder.exposeRole(() => ({
  leads: member?.status().role === 'leader',
  ready: oracle.isFormed && (member !== null || oracle.placements[name] === null),
}));
process.on('SIGTERM', async () => {
  stopController.abort();
  await member?.close();
  process.exit(0);
});
while (!stopController.signal.aborted) {
  if (oracle.placements[name] !== null) await runPlacement(oracle.placements[name]);
  await sleep(1_000);
}
