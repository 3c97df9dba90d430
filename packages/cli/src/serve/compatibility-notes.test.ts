/** Checks that test/etcd/notes.ts covers every flag of `polder serve`. docs/reference/etcd.md is generated from those notes. */
import { Command } from 'commander';
import { expect, test } from 'vitest';
import { FLAGS, listNames } from '../../../../test/etcd/notes.ts';
import { addServeCommand } from './program.ts';

const program = new Command();
addServeCommand(program, { data() {}, bytes() {}, progress() {}, style: (_, line) => line });
const flags = (program.commands[0]?.options ?? []).map(({ long }) => long?.replace('--', '') ?? '');

test('test/etcd/notes.ts lists every flag of "polder serve" exactly once', () => {
  const documentedFlags = listNames(FLAGS);
  expect(flags.length).toBeGreaterThan(20);
  expect(flags.filter((name) => !documentedFlags.includes(name))).toEqual([]);
  expect(documentedFlags.filter((name, index) => documentedFlags.indexOf(name) !== index)).toEqual([]);
});

test('flags that the notes list as absent do not exist', () => {
  const absentFlags = listNames(FLAGS.filter(([, verdict]) => verdict === 'absent'));
  expect(absentFlags.filter((name) => flags.includes(name))).toEqual([]);
});
