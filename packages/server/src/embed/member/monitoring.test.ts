import { join } from 'node:path';
import { Readable } from 'node:stream';
import { buffer } from 'node:stream/consumers';
import { inProcess } from '@polder/client';
import { temporaryDirectory } from '@polder/test-support/directories';
import { waitFor } from '@polder/test-support/waiting';
import { expect, test } from 'vitest';
import { readSection } from '../../storage/backup/backup.ts';
import { startReplicated } from '../state-machine/replicated.ts';
import { startMember } from './member.ts';

const stateMachine = () => ({
  apply: (command: number) => command,
  snapshot: () => 0,
  restore: () => undefined,
  view: () => 0,
});

test('a store and a class share one page of metrics, on which no series repeats', async () => {
  await using store = await startMember();
  await using machine = await startReplicated({ stateMachine });
  await Promise.all([store.put('a', '1'), machine.propose(1)]);
  const page = store.metrics({ labels: { cluster: 'a"b' } }) + machine.metrics({ labels: { cluster: 'c' } });
  const series = page.match(/^[^#\n].*(?= )/gm) ?? [];
  expect(new Set(series).size).toBe(series.length);
  expect(page).toContain('etcd_debugging_mvcc_keys_total{cluster="a\\"b"} 1\n');
  expect(page).toContain('polder_has_leader{cluster="c"} 1\n');
  expect(store.health()).toMatchObject({ hasLeader: true, peers: [] });
  expect(() => store.metrics({ labels: { 'a b': '' } })).toThrow(/labels/);
  expect(() => store.metrics({ labels: { le: '1' } })).toThrow(/has the label "le" itself/);
  await store.close();
  expect(store.health().hasLeader).toBe(false);
});

test('the backup of a store without a client port has its keys and its registers', async () => {
  const file = join(temporaryDirectory(), 'store.backup');
  await using member = await startMember({ dataDirectory: temporaryDirectory() });
  await member.put('a key', '1');
  await member.registers.write('a register', '2');
  await member.backup(file);
  const read = async (name: 'snapshot' | 'registers') => buffer(Readable.from(readSection(file, name)));
  expect((await read('snapshot')).includes('a key')).toBe(true);
  expect((await read('registers')).includes('a register')).toBe(true);
});

test('the status of a class has the version that its cluster uses', async () => {
  await using machine = await startReplicated({ stateMachine, version: 3 });
  await waitFor('the switch', () => machine.status().version !== 0);
  expect(machine.status().version).toBe(3);
});

test('inProcess of a class says which member has the store', async () => {
  await using machine = await startReplicated({ stateMachine });
  expect(() => inProcess(machine as never)).toThrow(/Only a member of startMember has the store/);
});
