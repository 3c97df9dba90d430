/**
 * Converts a backup to an etcd database for `etcdctl snapshot restore`. etcd orders versions by revision, whereas
 * Polder orders them by key, so the versions must be re-sorted. They are spooled to a temporary file, and only their
 * positions are kept in memory.
 */

import { createHash } from 'node:crypto';
import { closeSync, createReadStream, openSync, readSync, rmSync, statSync } from 'node:fs';
import { appendFile } from 'node:fs/promises';
import { dirname } from 'node:path';
import { BinaryWriter } from '@bufbuild/protobuf/wire';
import { KeyValue } from '@polder/client/internal/generated/mvccpb/kv';
import { SnapshotDecoder } from '@polder/core/internal';
import { KvSnapshotInspector, type KvSnapshotSummary, type Lease, type Version } from '@polder/core/kv/internal';
import { checkArgument, WELL_FORMED_STRING } from '../../base/arguments.ts';
import { writeAt } from '../disk/file-io.ts';
import { checkRoom } from '../disk/free-space.ts';
import { syncDirectory } from '../disk/sync-directory.ts';
import { readBackup } from './backup.ts';
import { BoltFile, type BoltItem } from './bolt-file.ts';

const UNDERSCORE = 0x5f;
/** Last byte of a tombstone's key. */
const TOMBSTONE = 0x74;

/** Position of a version in the temporary file. */
interface VersionLocation {
  /** `main` and `sub` are the two parts of an etcd revision. */
  readonly main: number;
  readonly sub: number;
  readonly offset: number;
  readonly length: number;
  readonly isTombstone: boolean;
}

/**
 * Converts a backup to an etcd database file. Omits users and roles, because etcd hashes passwords differently.
 * Throws `MalformedBytes` and file system errors.
 */
export async function writeEtcdFile(backup: string, to: string): Promise<KvSnapshotSummary> {
  const usage = "writeEtcdFile('store.backup', 'snapshot.db')";
  checkArgument(WELL_FORMED_STRING, backup, 'backup', usage);
  checkArgument(WELL_FORMED_STRING, to, 'to', usage);
  const versionsPath = `${to}.versions`;
  const versionsFile = openSync(versionsPath, 'wx+', 0o600);
  let isCreated = false;
  try {
    await checkRoom(dirname(to), 2 * statSync(backup).size);
    const { locations, leases, summary } = await spoolVersions(backup, versionsFile);
    const file = openSync(to, 'wx', 0o600);
    isCreated = true;
    try {
      writeBuckets(new BoltFile((bytes, offset) => writeAt(file, bytes, offset)), {
        keys: readItems(locations, versionsFile),
        leases,
        compactRevision: summary.compactRevision,
      });
    } finally {
      closeSync(file);
    }
    // etcdctl uses this hash to check that the file is complete.
    const hash = createHash('sha256');
    for await (const chunk of createReadStream(to)) hash.update(chunk as Uint8Array);
    await appendFile(to, hash.digest(), { flush: true });
    await syncDirectory(dirname(to));
    return summary;
  } catch (error) {
    if (isCreated) rmSync(to, { force: true });
    throw error;
  } finally {
    closeSync(versionsFile);
    rmSync(versionsPath, { force: true });
  }
}

async function spoolVersions(backup: string, versionsFile: number) {
  const locations: VersionLocation[] = [];
  const leases: Lease[] = [];
  let offset = 0;
  const inspector = new KvSnapshotInspector({
    onLease: (lease) => void leases.push(lease),
    onVersion: (version) => {
      const bytes = encodeVersion(version);
      writeAt(versionsFile, bytes, offset);
      const { modRevision: main, sub, value } = version;
      locations.push({ main, sub, offset, length: bytes.length, isTombstone: value === null });
      offset += bytes.length;
    },
  });
  const decoder = new SnapshotDecoder(inspector);
  for await (const chunk of readBackup(backup)) decoder.write(chunk);
  decoder.end();
  locations.sort((a, b) => a.main - b.main || a.sub - b.sub);
  return { locations, leases, summary: inspector.summary() };
}

function encodeVersion({ key, createRevision, modRevision, version, value, lease }: Version): Uint8Array {
  const revisions = { createRevision: BigInt(createRevision), modRevision: BigInt(modRevision) };
  const keyValue = { key, ...revisions, version: BigInt(version), value: value ?? new Uint8Array(0), lease };
  // For a tombstone etcd stores only the key.
  return KeyValue.encode(value === null ? { ...keyValue, modRevision: 0n } : keyValue).finish();
}

function* readItems(locations: readonly VersionLocation[], versionsFile: number): Generator<BoltItem, void, void> {
  for (const { main, sub, offset, length, isTombstone } of locations) {
    const value = new Uint8Array(length);
    readSync(versionsFile, value, 0, length, offset);
    yield { key: revisionKey(main, sub, isTombstone), value };
  }
}

interface BucketContents {
  readonly keys: Iterable<BoltItem>;
  readonly leases: readonly Lease[];
  readonly compactRevision: number;
}

/** Writes all of etcd's buckets in name order. `etcdctl snapshot restore` fills the membership buckets. */
function writeBuckets(file: BoltFile, { keys, leases, compactRevision }: BucketContents): void {
  for (const name of ['alarm', 'auth', 'authRoles', 'authUsers', 'cluster']) file.addBucket(name, []);
  file.addBucket('key', keys);
  file.addBucket(
    'lease',
    leases.map(leaseItem).sort((a, b) => Buffer.compare(a.key, b.key)),
  );
  for (const name of ['members', 'members_removed']) file.addBucket(name, []);
  const compactRevisionKey = revisionKey(compactRevision, 0, false);
  const compactionKeyNames = compactRevision === 0 ? [] : ['finishedCompactRev', 'scheduledCompactRev'];
  const consistentIndex = { key: Buffer.from('consistent_index'), value: Buffer.alloc(8) };
  file.addBucket('meta', [
    consistentIndex,
    ...compactionKeyNames.map((name) => ({ key: Buffer.from(name), value: compactRevisionKey })),
  ]);
  file.finish();
}

/** Encodes a revision as a key. See mvcc/revision.go in etcd. */
function revisionKey(main: number, sub: number, isTombstone: boolean): Uint8Array {
  const key = Buffer.alloc(isTombstone ? 18 : 17);
  key.writeBigUInt64BE(BigInt(main));
  key[8] = UNDERSCORE;
  key.writeBigUInt64BE(BigInt(sub), 9);
  if (isTombstone) key[17] = TOMBSTONE;
  return key;
}

/** Encodes a lease. See lease/leasepb/lease.proto in etcd. */
function leaseItem({ id, ttlSeconds }: Lease): BoltItem {
  const key = Buffer.alloc(8);
  key.writeBigInt64BE(id);
  return { key, value: new BinaryWriter().uint32(8).int64(id).uint32(16).int64(ttlSeconds).finish() };
}
