import { spawnSync } from 'node:child_process';
import { readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { KeyValue } from '@polder/client/internal/generated/mvccpb/kv';
import { utf8 } from '@polder/core/internal';
import type { KvRequest } from '@polder/core/kv/internal';
import { temporaryDirectory } from '@polder/test-support/directories';
import { beforeEach, describe, expect, it } from 'vitest';
import { MemoryStore } from '../../../test/memory-store.ts';
import { Backup } from './backup.ts';
import { writeEtcdFile } from './etcd-file.ts';

const PAGE_BYTES = 4096;
const environment = { ...process.env, ETCDCTL_API: '3' };
const hasEtcdctl = spawnSync('etcdctl', ['version'], { env: environment }).status === 0;

let directory = '';

beforeEach(() => {
  directory = temporaryDirectory();
});

async function exportToEtcd(...requests: readonly KvRequest[]): Promise<string> {
  const store = new MemoryStore();
  for (const request of requests) await store.propose(request);
  const chunks: Uint8Array[] = [];
  for (const backup = new Backup(store.snapshot()); !backup.isComplete;) chunks.push(await backup.read());
  writeFileSync(join(directory, 'backup'), Buffer.concat(chunks));
  const path = join(directory, 'etcd.db');
  await writeEtcdFile(join(directory, 'backup'), path);
  return path;
}

/** Returns the key-value pairs of the subtree at `page`, in order. It parses pages the way bbolt does. */
function readLeaves(file: Buffer, page: number): [Buffer, Buffer][] {
  const start = page * PAGE_BYTES;
  const items = Array.from({ length: file.readUInt16LE(start + 10) }, (_, i) => start + 16 + 16 * i);
  if (file.readUInt16LE(start + 8) === 1) {
    return items.flatMap((offset) => readLeaves(file, Number(file.readBigUInt64LE(offset + 8))));
  }
  return items.map((offset) => {
    const keyOffset = offset + file.readUInt32LE(offset + 4);
    const valueOffset = keyOffset + file.readUInt32LE(offset + 8);
    return [
      file.subarray(keyOffset, valueOffset),
      file.subarray(valueOffset, valueOffset + file.readUInt32LE(offset + 12)),
    ];
  });
}

function readKeys(path: string): { revision: string; key: string; value: string; version: bigint }[] {
  const file = readFileSync(path);
  const buckets = readLeaves(file, Number(file.readBigUInt64LE(PAGE_BYTES + 32)));
  const root = buckets.find(([name]) => name.toString() === 'key')?.[1].readBigUInt64LE() ?? 0n;
  return readLeaves(file, Number(root)).map(([revision, bytes]) => {
    const { key, value, version } = KeyValue.decode(bytes);
    const formattedRevision = `${revision.readBigUInt64BE()}_${revision.readBigUInt64BE(9)}${revision.subarray(17).toString()}`;
    return {
      revision: formattedRevision,
      key: Buffer.from(key).toString(),
      value: Buffer.from(value).toString(),
      version,
    };
  });
}

const put = (key: string, value: string): KvRequest => ({ type: 'put', key: utf8(key), value: utf8(value) });
const deletion = (key: string) => ({ type: 'deleteRange', key: utf8(key) }) as const;

describe('a backup converted to an etcd database', () => {
  it('contains all versions and deletions in revision order', async () => {
    const success = [{ type: 'put', key: utf8('c'), value: utf8('4') }, deletion('b')] as const;
    const path = await exportToEtcd(put('b', '1'), put('a', '2'), put('b', '3'), {
      type: 'txn',
      compare: [],
      success,
      failure: [],
    });
    expect(readKeys(path)).toEqual([
      { revision: '2_0', key: 'b', value: '1', version: 1n },
      { revision: '3_0', key: 'a', value: '2', version: 1n },
      { revision: '4_0', key: 'b', value: '3', version: 2n },
      { revision: '5_0', key: 'c', value: '4', version: 1n },
      { revision: '5_1t', key: 'b', value: '', version: 0n },
    ]);
    expect(readdirSync(directory).sort()).toEqual(['backup', 'etcd.db']);
  });

  it('can span several pages, with overflow pages for large values', async () => {
    const requests = Array.from({ length: 600 }, (_, index) =>
      put(`k${index}`, 'x'.repeat(index % 100 === 0 ? 9_000 : 900)),
    );
    const versions = readKeys(await exportToEtcd(...requests));
    expect(versions.map(({ key, value }) => [key, value.length])).toEqual(
      requests.map((_, index) => [`k${index}`, index % 100 === 0 ? 9_000 : 900]),
    );
  });

  it.runIf(hasEtcdctl)('is verified and restored by etcdctl', async () => {
    const lease: KvRequest = { type: 'leaseGrant', id: 7n, ttlSeconds: 60 };
    const compaction: KvRequest = { type: 'compact', revision: 3 };
    const path = await exportToEtcd(lease, put('a', '1'), put('a', '2'), put('b', '3'), deletion('b'), compaction);
    const etcdctl = (...args: string[]) => spawnSync('etcdctl', args, { env: environment, encoding: 'utf8' });
    const { stdout } = etcdctl('snapshot', 'status', path, '--write-out=json');
    expect(JSON.parse(stdout)).toMatchObject({ revision: 5 });
    const restoreResult = etcdctl('snapshot', 'restore', path, '--data-dir', join(directory, 'restored'));
    expect([restoreResult.status, restoreResult.stderr]).toEqual([0, expect.stringContaining('restored snapshot')]);
  });
});
