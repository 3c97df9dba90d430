/** A host of the cluster: the loop of `polder serve`, under a service manager that restarts it after a second. */
import { scryptSync } from 'node:crypto';
import { existsSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { basename, join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { PolderError } from '@polder/core/internal';
import { KvStateMachine } from '@polder/core/kv/internal';
import { PasswordHasher } from '../../src/api/auth/passwords.ts';
import { runMember } from '../../src/embed/member/run-member.ts';
import { FileDisk } from '../../src/storage/disk/file-disk.ts';
import { realFileSystem } from '../../src/storage/disk/file-system.ts';
import { restoreWithStorage } from '../../src/storage/restore/restore-member.ts';
import { BUGS } from './bugs.ts';
import { oracle } from './current-oracle.ts';
import { FileStorage } from './file-storage.ts';
import { installProbes, probed } from './guarantee-probes.ts';
import { CLIENT_PORT, FIRST_CLUSTER, HOSTS, PEER_PORT, RESTORED_CLUSTER } from './hosts.ts';
import { LocalClient } from './local-client.ts';
import { TINY_LIMITS } from './tiny-limits.ts';

/** How long a removed member may take to notice, before the operator stops it. */
const REMOVAL_GRACE_US = 8_000_000;
/** The number of seconds for which a suspect log may block the cluster, before the operator uses `trustLog`. */
const TRUST_AFTER_CHECKS = 5;
const EXPECTED_STOPS = /^(DiskError|DiskFull|CorruptSnapshot)$/;

const [, , name] = process.argv;
const { config } = oracle;
const isRunning = oracle.trackProcess(oracle.numberOf(name));
const stopController = new AbortController();
const environment = {
  signal: stopController.signal,
  replacementIntervalMs: 3_000,
  sizes: config.sizes,
  createStorage: (options) => new FileStorage(options),
  fileSystem: { ...realFileSystem, mkdir: makeDirectory },
};
let member = null;
let localClient = null;
let isLogSuspect = false;
let trustLog = false;
let blockedChecks = 0;

const toAddresses = (host, id) => {
  return { id, name: host, peerHost: host, clientHost: host, peerPort: PEER_PORT, clientPort: CLIENT_PORT };
};

/** A new member's registers may start long after its store, as they do if there is much to copy. */
async function makeDirectory(path) {
  const delayUs = oracle.placements[name]?.registersDueUs - oracle.nowUs;
  if (basename(path) === 'registers' && delayUs > 0) await sleep(delayUs / 1_000 + 10);
  return realFileSystem.mkdir(path);
}

function log(line) {
  const { code, msg } = JSON.parse(line);
  isLogSuspect ||= code === 'SuspectLog';
  if (code === 'AwaitsAdmission') oracle.lostHosts.add(name);
  if (/^(SetAside|Admitted|SuspectLog|LogTruncated|CorruptCluster)$/.test(code)) polder.reached(code);
  if (/compacted the history auto/.test(msg)) polder.reached('automatic compaction');
  if (/reached its quota/.test(line)) polder.reached('the quota is reached');
  // A member that replaces itself would hide this loss.
  if (code === 'CorruptLog' && config.incident?.includes('failedSync')) oracle.fail('Logs survive', `${name}: ${line}`);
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
function supervise(placement, { dataDirectory, quotaBytes, members }) {
  const folder = oracle.deleteWhileRunning[name];
  delete oracle.deleteWhileRunning[name];
  // A sync of a deleted file succeeds.
  if (folder === '') probed.guarantees.onLyingDisk(probed.id);
  if (folder !== undefined) rmSync(join(dataDirectory, folder), { recursive: true, force: true });
  if (oracle.damagedStores.delete(name))
    probed.host.machine.reportDamage(new PolderError('CorruptStore', 'A checksum has failed.'));
  const isRemoved = oracle.nowUs > placement.removedAtUs + REMOVAL_GRACE_US;
  const needsRestart =
    oracle.isHealed && (quotaBytes !== undefined || /EIO|ENOSPC/.test(getRegistersStatus()?.failure));
  // A log that was only torn is safe to trust.
  const isSuspect = (isLogSuspect && member.leader() === null) || getRegistersStatus()?.isLogSuspect;
  const isBlocked = isSuspect && oracle.lostHosts.size > 0 && !oracle.lostHosts.has(name);
  blockedChecks = oracle.isHealed && isBlocked ? blockedChecks + 1 : 0;
  trustLog ||= blockedChecks === TRUST_AFTER_CHECKS;
  const hasOldList = members.length < listMembers(placement).length;
  if (isRemoved || needsRestart || hasOldList || blockedChecks === TRUST_AFTER_CHECKS) void member.close();
}

/** Resolves with the error that stopped the member, or with null. */
function serve(placement, options) {
  let timer;
  const startRevision = oracle.revision;
  return runMember(options, environment, (current) => {
    member = current;
    oracle.members[name] = member;
    if (member === null) return clearInterval(timer);
    oracle.hosts[name] = probed.host;
    localClient = config.hasLocalClients ? new LocalClient(name, member, { startRevision, isRunning }) : null;
    void localClient?.run();
    timer = setInterval(() => supervise(placement, options), 1_000);
  });
}

/** A single founder may add members only once it has restarted with a list that names them. */
function listMembers({ id, backup }) {
  if (id !== undefined) return [toAddresses(name, id)];
  const founderCount = backup === undefined ? config.founderCount : 3;
  const listed = founderCount === 1 && oracle.isFormed ? HOSTS : HOSTS.slice(0, founderCount);
  return listed.map((host, i) => toAddresses(host, i + 1));
}

async function runPlacement(placement) {
  const dataDirectory = `/data/${placement.directory}`;
  try {
    if (name in oracle.damageAtStart) damageFile(dataDirectory, oracle.damageAtStart[name]);
  } catch {
    // A planned disk error has hit the damage itself.
  }
  delete oracle.damageAtStart[name];
  const isRestored = placement.backup !== undefined;
  if (isRestored && !existsSync(dataDirectory)) await restore(placement.backup, dataDirectory);
  const error = await serve(placement, {
    members: listMembers(placement),
    ...(placement.id !== undefined && { join: true }),
    ...config.memberOptions,
    // After the faults, the operator raises the quota.
    ...(oracle.isHealed && { quotaBytes: undefined }),
    cluster: isRestored ? RESTORED_CLUSTER : FIRST_CLUSTER,
    name,
    dataDirectory,
    storage: config.hasStoreOnDisk || isRestored ? 'lmdb' : 'memory',
    autoReplace: true,
    trustLog,
    consensus: config.consensus,
    leaseReads: config.leaseReads,
    registers: { buckets: [{ prefix: 'siblings/', admits: 'siblings' }] },
    logTo: { write: log },
  }).catch((failure) => failure);
  oracle.note(`${name} has stopped: ${error?.code} ${error?.message}`);
  const isExpected =
    error === null || EXPECTED_STOPS.test(error.code) || (error.code === 'Removed' && placement.isLeaving);
  if (!isExpected && !stopController.signal.aborted) oracle.fail('No stop', `${name}: ${error.code} ${error.stack}`);
}

async function restore(backup, dataDirectory) {
  const file = '/data/backup.db';
  writeFileSync(file, backup);
  const options = { file, dataDirectory, cluster: RESTORED_CLUSTER, member: name, consensus: config.consensus };
  await restoreWithStorage(options, environment.createStorage);
}

/** A hash names its own cost. The real cost would take most of a seed's time. */
function hashPasswordsCheaply() {
  const salt = Buffer.alloc(16);
  PasswordHasher.prototype.hash = async (password) =>
    Buffer.concat([Buffer.from([4, 8]), salt, scryptSync(password, salt, 32, { N: 2 ** 4, r: 8 })]);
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
installProbes(oracle.numberOf(name));
for (const limit of config.tinyLimits) TINY_LIMITS[limit](environment);
hashPasswordsCheaply();
reportMemberIds();
if (oracle.divergedHost === name) diverge();
oracle.members[name] = null;
polder.exposeRole(() => ({
  leads: member?.status().role === 'leader',
  ready: oracle.isFormed && (member !== null || oracle.placements[name] === null),
}));
process.on('SIGTERM', async () => {
  stopController.abort();
  if (member !== null) await (localClient?.closeMember({ graceful: oracle.draw(2) === 0 }) ?? member.close());
  process.exit(0);
});
while (!stopController.signal.aborted) {
  if (oracle.placements[name] !== null) await runPlacement(oracle.placements[name]);
  await sleep(1_000);
}
