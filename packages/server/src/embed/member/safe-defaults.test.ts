import { readdirSync, readFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { temporaryDirectory } from '@polder/test-support/directories';
import { afterEach, expect, test, vi } from 'vitest';
import { joinMetrics } from '../../metrics/join-metrics.ts';
import { RegistersService } from '../../registers/registers-service.ts';
import { startReplicated } from '../state-machine/replicated.ts';
import { startCluster } from './cluster.ts';
import { startMember } from './member.ts';

const stateMachine = () => ({
  apply(_command: number): number {
    throw new Error('no price list');
  },
  snapshot: () => 0,
  restore() {},
  view: () => 0,
});

afterEach(() => void vi.restoreAllMocks());

test.each([
  [{ dataDirectory: '' }, 'is empty'],
  [{ name: 'a', members: undefined }, 'a cluster of its own'],
])('%j, as from an unset variable, is refused', async (options, problem) => {
  await expect(startMember(options)).rejects.toMatchObject({
    code: 'InvalidOptions',
    message: expect.stringContaining(problem),
  });
});

test('a member writes its errors to stderr, and a test cluster does not', async () => {
  const write = vi.spyOn(process.stderr, 'write').mockReturnValue(true);
  await using cluster = await startCluster({ members: 1, stateMachine });
  await expect(cluster.client('m1').propose(1)).rejects.toThrow();
  expect(write).not.toHaveBeenCalled();
  const member = await startReplicated({ stateMachine });
  await Promise.allSettled([member.stopped, member.propose(1)]);
  expect(write).toHaveBeenCalledWith(expect.stringContaining('no price list'), expect.any(Function));
});

test('a backup without the registers replaces no file, unless it is local', async () => {
  await using member = await startMember();
  const file = join(temporaryDirectory(), 'backup');
  await member.registers.write('cart', 'tulips');
  await member.backup(file);
  const good = readFileSync(file);
  vi.spyOn(RegistersService.prototype, 'failure', 'get').mockReturnValue(new Error('a damaged log') as never);
  await expect(member.backup(file)).rejects.toMatchObject({ code: 'IncompleteBackup' });
  expect([readFileSync(file), readdirSync(dirname(file))]).toEqual([good, ['backup']]);
  await member.backup(file, { local: true });
  expect(readFileSync(file).includes('tulips')).toBe(false);
});

test('joined metrics declare each metric once, with the series of both members after it', async () => {
  await using store = await startMember();
  await using machine = await startReplicated({ stateMachine });
  const pages = [store.metrics({ labels: { cluster: 'a' } }), machine.metrics({ labels: { cluster: 'b' } })];
  const page = joinMetrics(pages);
  expect(page).toMatch(
    /# TYPE polder_has_leader gauge\npolder_has_leader\{cluster="a"\} \d\npolder_has_leader\{cluster="b"\} \d\n/,
  );
  expect(page.split('\n').toSorted()).toEqual([...new Set(pages.join('').split('\n'))].toSorted());
  expect(() => joinMetrics([store.metrics(), store.metrics()])).toThrow('Two pages have the series');
});
