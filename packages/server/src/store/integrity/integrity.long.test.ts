import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { text } from '@polder/core/internal';
import { temporaryDirectory } from '@polder/test-support/directories';
import { unpackPart } from '@polder/test-support/release-archives';
import { afterEach, beforeEach, describe, expect, test } from 'vitest';
import { LocalNetwork, type Member, type MemberOptions, startMember } from '../../index.ts';

const MEMBERS = ['m1', 'm2', 'm3'].map((name, index) => ({ name, id: index + 1, clientPort: 0 }));
const TIMING = { electionTimeoutUs: 300_000, heartbeatUs: 20_000, proposalTimeoutUs: 30_000_000 };

let directory = '';
let network = new LocalNetwork();
let members: Member[] = [];

beforeEach(() => {
  directory = temporaryDirectory();
  network = new LocalNetwork();
});

afterEach(stopAll);

function start(name: string, overrides: Pick<MemberOptions, 'consensus'> = {}): Promise<Member> {
  return startMember({
    name,
    members: MEMBERS,
    network,
    timing: TIMING,
    dataDirectory: join(directory, name),
    ...overrides,
  });
}

async function startAll(overrides: Pick<MemberOptions, 'consensus'> = {}): Promise<[Member, Member, Member]> {
  const started = await Promise.all([start('m1', overrides), start('m2', overrides), start('m3', overrides)]);
  members = started;
  await started[0].get('any');
  return started;
}

async function stopAll(): Promise<void> {
  await Promise.all(members.map((member) => member.close()));
  members = [];
}

async function post<Body>(member: Member, path: string, body: object = {}): Promise<Body> {
  const response = await fetch(`${member.clientUrl}/v3/${path}`, { method: 'POST', body: JSON.stringify(body) });
  return (await response.json()) as Body;
}

async function fetchAlarms(member: Member): Promise<object[]> {
  return (await post<{ alarms?: object[] }>(member, 'maintenance/alarm')).alarms ?? [];
}

async function expectedCorruptAlarm(member: Member): Promise<object> {
  const { header } = await post<{ header: { member_id: string } }>(member, 'maintenance/status');
  return { memberID: header.member_id, alarm: 'CORRUPT' };
}

async function fetchMetric(member: Member, series: string): Promise<number> {
  const lines = (await (await fetch(`${member.clientUrl}/metrics`)).text()).split('\n');
  return Number(lines.find((line) => line.startsWith(`${series} `))?.slice(series.length));
}

const createMetricReader = (series: string) => (): Promise<number[]> =>
  Promise.all(members.map((member) => fetchMetric(member, series)));
const readChecksumFlags = createMetricReader('polder_store_checksums_complete');
const countComparisons = async (result: string): Promise<number> =>
  (await createMetricReader(`polder_hash_comparisons_total{result="${result}"}`)()).reduce((sum, count) => sum + count);
const fetchHttpStatus = async (member: Member, path: string): Promise<number> =>
  (await fetch(`${member.clientUrl}${path}`)).status;
const readBalance = async (member: Member): Promise<string> =>
  text((await member.get('balance'))?.value ?? new Uint8Array());

function corruptBalance(name: string): void {
  const path = join(directory, name, 'store-0-0');
  const bytes = readFileSync(path, 'latin1');
  expect(bytes).toContain('amount=1000');
  writeFileSync(path, bytes.replaceAll('amount=1000', 'amount=9000'), 'latin1');
}

describe('a cluster from a release without checksums', () => {
  /**
   * Unpacks the data directories of three members. Each holds 200 keys, a large value, a long key, a lease and older
   * revisions.
   */
  beforeEach(() => {
    directory = unpackPart('ed9b8186', 'store-without-checksums');
  });

  test('checksums are added in the background, and the data is kept (I4)', async () => {
    await startAll();
    await expect.poll(readChecksumFlags).toEqual([1, 1, 1]);
    await stopAll();
    for (const member of await startAll()) {
      const { kvs } = await member.range({ prefix: 'key/' });
      expect([kvs.length, await readBalance(member)]).toEqual([200, 'amount=1000']);
      expect((await member.get('large'))?.value).toEqual(new Uint8Array(5_000).fill(0x76));
      expect(text((await member.get('k'.repeat(4_000)))?.value ?? new Uint8Array())).toBe('long key');
      await expect.poll(() => fetchMetric(member, 'polder_scrub_passes_total')).toBeGreaterThan(0);
    }
  });

  test('if members disagree on a value, CORRUPT is raised; nothing is checksummed or overwritten (I6)', async () => {
    corruptBalance('m3');
    const [m1, m2, m3] = await startAll();
    const alarm = await expectedCorruptAlarm(m3);
    for (const member of members) await expect.poll(() => fetchAlarms(member)).toEqual([alarm]);
    await expect(m1.put('k', 'v')).rejects.toMatchObject({ code: 'CorruptCluster', outcome: 'notApplied' });
    expect(await post(m2, 'kv/put', { key: 'aw==' })).toMatchObject({
      code: 15,
      message: 'etcdserver: corrupt cluster',
    });
    expect(await post(m2, 'maintenance/status')).toMatchObject({ errors: [expect.stringContaining('alarm:CORRUPT')] });
    const probes = ['/health', '/health?exclude=CORRUPT', '/readyz', '/livez'].map((path) => fetchHttpStatus(m1, path));
    expect(await Promise.all(probes)).toEqual([503, 200, 503, 200]);
    expect(await Promise.all(members.map(readBalance))).toEqual(['amount=1000', 'amount=1000', 'amount=9000']);
    expect(await readChecksumFlags()).toEqual([0, 0, 0]);

    await stopAll();
    const path = join(directory, 'm3', 'store-0-0');
    writeFileSync(path, readFileSync(path, 'latin1').replaceAll('amount=9000', 'amount=1000'), 'latin1');
    const [restarted] = await startAll();
    expect(await post(restarted, 'maintenance/alarm', { action: 'DEACTIVATE', ...alarm })).toMatchObject({
      alarms: [alarm],
    });
    for (const member of members) await expect.poll(() => fetchAlarms(member)).toEqual([]);
    await restarted.put('k', 'v');
    await expect.poll(readChecksumFlags).toEqual([1, 1, 1]);
  });
});

test('a new cluster has checksums by its first checkpoint, and never serves corrupted data (I1 I4)', async () => {
  const [m1, m2, m3] = await startAll();
  await m1.put('balance', 'amount=1000');
  await m3.get('balance');
  // Call Defragment only because it waits for a checkpoint.
  await post(m3, 'maintenance/defragment');
  expect(await fetchMetric(m3, 'polder_store_checksums_complete')).toBe(1);
  await m3.close();
  corruptBalance('m3');
  const damagedMember = await start('m3');
  members = [m1, m2, damagedMember];
  expect(await readBalance(damagedMember).catch(() => 'rejected')).toMatch(/^(amount=1000|rejected)$/);
  await m2.put('k', 'v');
  expect([await readBalance(m1), await fetchHttpStatus(m1, '/health')]).toEqual(['amount=1000', 200]);
});

test('with Multi-Paxos, hashes agree during writes, compactions and a restart (I6)', async () => {
  const consensus = 'paxos';
  const [m1, m2, m3] = await startAll({ consensus });
  await m3.close();
  for (let i = 0; i < 50; i++) await m1.put(`key/${i % 7}`, `${i}`);
  members = [m1, m2, await start('m3', { consensus })];
  for (let i = 0; (await countComparisons('agreed')) === 0; i++) {
    await Promise.all([m1.put(`key/${i % 7}`, `${i}`), m2.delete(`key/${i % 5}`)]);
    if (i % 3 === 0) await m1.compact(m1.status().revision);
  }
  expect([await countComparisons('mismatch'), await fetchAlarms(m1)]).toEqual([0, []]);
});

test('Defragment after a compaction lowers dbSize, and the data survives a restart (T12)', async () => {
  const options = { dataDirectory: directory, name: 'm1', members: MEMBERS.slice(0, 1) };
  const member = await startMember(options);
  members = [member];
  for (let i = 0; i < 50; i++) await member.put('large', new Uint8Array(100_000).fill(i));
  const fetchDbSize = async (): Promise<number> =>
    Number((await post<{ dbSize: string }>(member, 'maintenance/status')).dbSize);
  await expect.poll(fetchDbSize).toBeGreaterThan(5_000_000);
  await member.compact(member.status().revision);
  expect(await post(member, 'maintenance/defragment')).toEqual({});
  expect(await fetchDbSize()).toBeLessThan(500_000);
  await member.put('after', 'v');
  await stopAll();
  const restarted = await startMember(options);
  members = [restarted];
  expect([(await restarted.get('large'))?.value[0], (await restarted.get('after'))?.value]).toEqual([
    49,
    Uint8Array.of(0x76),
  ]);
});
