/** Tests the registers' metrics, and what happens when a member's registers fail or exceed the quota. */

import { mkdir, writeFile } from 'node:fs/promises';
import { join, sep } from 'node:path';
import { text } from '@polder/core/internal';
import { temporaryDirectory } from '@polder/test-support/directories';
import { closeMembers } from '@polder/test-support/in-process-cluster';
import { setLinks } from '@polder/test-support/links';
import { loopbackMembers } from '@polder/test-support/ports';
import { retryOn } from '@polder/test-support/waiting';
import { afterEach, beforeEach, describe, expect, it } from 'vitest';
import { type Metric, parsePrometheus } from '../../test/prometheus-text.ts';
import { startRegistersCluster, startRegistersMember } from '../../test/registers.ts';
import type { Member } from '../embed/member/member.ts';
import { type FileSystem, realFileSystem } from '../storage/disk/file-system.ts';

let directory: string;

beforeEach(() => {
  directory = temporaryDirectory();
});

afterEach(closeMembers);

async function fetchPage(member: Member, path: string): Promise<{ status: number; body: string }> {
  const response = await fetch(`${member.clientUrl}${path}`);
  return { status: response.status, body: await response.text() };
}

async function scrapeMetrics(member: Member): Promise<(name: string, labels?: Record<string, string>) => number> {
  const metrics: ReadonlyMap<string, Metric> = parsePrometheus((await fetchPage(member, '/metrics')).body);
  return (name, labels = {}) => {
    const samples = [...metrics.values()].flatMap((metric) => metric.samples).filter((sample) => sample.name === name);
    const matching = samples.filter((sample) =>
      Object.entries(labels).every(([key, value]) => sample.labels[key] === value),
    );
    return matching.reduce((sum, { value }) => sum + value, 0);
  };
}

/** Wraps the real file system so that `beforeWrite` runs before each write or sync of the registers' files. */
function hookedFileSystem(beforeWrite: (syscall: string) => Promise<void>): FileSystem {
  return {
    ...realFileSystem,
    open: async (path, mode) => {
      const file = await realFileSystem.open(path, mode);
      if (!path.includes(`${sep}registers${sep}`)) return file;
      return {
        write: (...args) => beforeWrite('write').then(() => file.write(...args)),
        datasync: () => beforeWrite('fdatasync').then(() => file.datasync()),
        read: (...args) => file.read(...args),
        sync: () => file.sync(),
        stat: () => file.stat(),
        truncate: (length) => file.truncate(length),
        close: () => file.close(),
      };
    },
  };
}

async function expectStoreUpAndRegistersDown(member: Member): Promise<void> {
  await member.put('k', 'v');
  expect(text((await member.get('k'))?.value ?? new Uint8Array(0))).toBe('v');
  await expect(member.registers.read('k')).rejects.toMatchObject({ code: 'Failed', outcome: 'notApplied' });
  expect(member.registers.status()).toMatchObject({ state: 'failed', failure: expect.any(String) });
  expect(await fetchPage(member, '/readyz')).toMatchObject({
    status: 200,
    body: expect.stringMatching(/^ok, but its registers have failed: /),
  });
  expect((await fetchPage(member, '/health')).body).toContain('its registers have failed');
  expect((await fetchPage(member, '/polder/registers/status')).body).toContain('"state":"failed"');
  expect((await scrapeMetrics(member))('polder_registers_failed')).toBe(1);
}

describe('a failure of the registers does not affect the replicated store', () => {
  it('the store works when the registers’ log cannot be opened', async () => {
    await mkdir(join(directory, 'm1'));
    await writeFile(join(directory, 'm1', 'registers'), 'not a directory');
    const member = await startRegistersMember(directory, await loopbackMembers(1), 'm1');
    await expectStoreUpAndRegistersDown(member);
  });

  it.each(['ENOSPC', 'EMFILE'])('registers that %s kept from opening open later, without a restart', async (code) => {
    let isShort = true;
    const fileSystem: FileSystem = {
      ...realFileSystem,
      mkdir: (path) =>
        isShort && path.endsWith('registers')
          ? Promise.reject(Object.assign(new Error('mkdir failed'), { code, syscall: 'mkdir' }))
          : realFileSystem.mkdir(path),
    };
    const member = await startRegistersMember(directory, await loopbackMembers(1), 'm1', {}, { fileSystem });
    await expectStoreUpAndRegistersDown(member);
    isShort = false;
    await expect.poll(async () => (await fetchPage(member, '/readyz/registers')).status).toBe(200);
    await member.registers.write('k', 'v', { level: 'strong' });
    expect((await scrapeMetrics(member))('polder_registers_failed')).toBe(0);
  });

  it('a member starts and closes while the registers’ log waits for space, and the log opens later', async () => {
    let isFull = false;
    const fileSystem = hookedFileSystem(async (syscall) => {
      if (isFull && syscall === 'write') throw Object.assign(new Error('write failed'), { code: 'ENOSPC', syscall });
    });
    const members = await loopbackMembers(1);
    const start = () => startRegistersMember(directory, members, 'm1', {}, { fileSystem });
    const first = await start();
    await first.registers.write('k', 'v', { level: 'strong' });
    await first.close();
    isFull = true;
    await (await start()).close();
    const member = await start();
    await expectStoreUpAndRegistersDown(member);
    isFull = false;
    await expect.poll(() => member.registers.status()).toMatchObject({ state: 'ready', records: 1 });
  });

  it('the store works when the registers’ disk fails, and requests in flight have an unknown outcome', async () => {
    let hasDiskFailed = false;
    const fileSystem = hookedFileSystem(async () => {
      if (hasDiskFailed) throw Object.assign(new Error('the disk is gone'), { code: 'EIO' });
    });
    const member = await startRegistersMember(directory, await loopbackMembers(1), 'm1', {}, { fileSystem });
    await member.registers.write('k', 'kept');
    hasDiskFailed = true;
    const pendingWrite = member.registers.write('k', 'lost');
    await expect(pendingWrite).rejects.toMatchObject({ code: 'Failed', outcome: 'unknown' });
    await expectStoreUpAndRegistersDown(member);
  });
});

it('when a member stops, writes in flight fail with an error that carries their version tag', async () => {
  let unblockDisk = (): void => {};
  let diskUnblocked = Promise.resolve();
  const member = await startRegistersMember(
    directory,
    await loopbackMembers(1),
    'm1',
    {},
    { fileSystem: hookedFileSystem(() => diskUnblocked) },
  );
  await member.registers.write('k', 'kept');
  diskUnblocked = new Promise((resolve) => {
    unblockDisk = resolve;
  });
  const pendingWrite = member.registers.write('k', 'held');
  const closed = member.close();
  await expect(pendingWrite).rejects.toMatchObject({ code: 'Stopped', outcome: 'unknown', tag: expect.any(String) });
  unblockDisk();
  await closed;
});

it('registers count towards the quota: when it is used up, writes fail, while reads and deletions work', async () => {
  const member = await startRegistersMember(directory, await loopbackMembers(1), 'm1', { quotaBytes: 20_000 });
  const value = 'x'.repeat(1_000);
  const fill = async (): Promise<void> => {
    for (let n = 0; n < 100; n++) await member.registers.write(`k${n}`, value);
  };
  await expect(fill()).rejects.toMatchObject({ code: 'NoSpace', outcome: 'notApplied' });
  expect(text((await member.registers.read('k0')).value ?? new Uint8Array(0))).toBe(value);
  const tag = '1.0@1.7.1';
  const retried = member.registers.write('k', value, { level: 'strong', tag });
  await expect(retried).rejects.toMatchObject({ code: 'NoSpace', outcome: 'unknown', tag });
  await member.registers.delete('k0');
  expect((await member.registers.read('k0')).value).toBeNull();
  // The last tenth of the quota is left to the key-value store.
  await member.put('k', 'v');
  await member.registers.delete('k1');
  await member.registers.write('k0', value);
});

it('full registers show in the metrics and the status, and the member stays ready', async () => {
  const member = await startRegistersMember(directory, await loopbackMembers(1), 'm1', { quotaBytes: 20_000 });
  const fetchFullRatio = async () => (await scrapeMetrics(member))('polder_registers_full_ratio');
  const fetchJson = async (path: string): Promise<unknown> => JSON.parse((await fetchPage(member, path)).body);
  await member.registers.write('a', 'x'.repeat(9_000));
  expect(await fetchFullRatio()).toBeCloseTo(0.5, 1);
  expect(await fetchJson('/polder/status')).toMatchObject({ whyRegistersFull: null });

  await member.registers.write('b', 'x'.repeat(9_000));
  const reason = expect.stringContaining('--quota-bytes');
  expect(await fetchFullRatio()).toBe(1);
  expect(await fetchJson('/polder/status')).toMatchObject({ whyRegistersFull: reason, whyNoSpace: null });
  expect(await fetchJson('/polder/registers/status')).toMatchObject({ whyFull: reason, notReady: null });
  expect(await fetchPage(member, '/readyz/registers')).toMatchObject({ status: 200 });
});

it('metrics count requests by level, operation and outcome, and report the size of the registers', async () => {
  const [one, two] = await startRegistersCluster('tcp');
  await one.registers.write('k', 'v', { level: 'strong' });
  for (let n = 0; n < 3; n++) await one.registers.write('k', `${n}`, { level: 'causal' });
  await two.registers.read('k', { level: 'strong' });
  await setLinks(one, 'block');
  const strongWithShortTimeout = { level: 'strong', timeoutMs: 100 } as const;
  await expect(one.registers.write('k', 'cut', strongWithShortTimeout)).rejects.toMatchObject({ code: 'NoMajority' });
  await retryOn(
    () => one.registers.read('k', { ...strongWithShortTimeout, degradeTo: 'weak' }),
    ({ code }) => code === 'NoMajority',
  );

  const metricValue = await scrapeMetrics(one);
  const requestCount = (labels: Record<string, string>): number =>
    metricValue('polder_registers_requests_total', labels);
  expect(requestCount({ level: 'causal', operation: 'write', outcome: 'ok' })).toBe(3);
  expect(requestCount({ level: 'strong', operation: 'write', outcome: 'ok' })).toBe(1);
  expect(requestCount({ level: 'strong', operation: 'write', outcome: 'notApplied' })).toBeGreaterThanOrEqual(1);
  expect(requestCount({ level: 'strong', operation: 'read', outcome: 'degraded' })).toBe(1);
  expect(metricValue('polder_registers_request_seconds_count', { level: 'causal' })).toBe(3);
  expect(metricValue('polder_registers_log_bytes')).toBeGreaterThan(0);
  expect(metricValue('polder_registers_records')).toBe(1);
  expect(metricValue('polder_registers_failed')).toBe(0);
});
