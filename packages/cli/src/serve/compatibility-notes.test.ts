/** The notes from which docs/ETCD.md is generated cover the flags of `polder serve`. */
import { Command } from 'commander';
import { expect, test } from 'vitest';
import { FLAGS, namesIn } from '../../../../test/etcd/notes.ts';
import { addServe } from './program.ts';

const program = new Command();
addServe(program, { data() {}, bytes() {}, progress() {}, style: (_, line) => line });
const flags = (program.commands[0]?.options ?? []).map(({ long }) => long?.replace('--', '') ?? '');

test('every flag of Polder has one line in test/etcd/notes.ts', () => {
  const listed = namesIn(FLAGS);
  expect(flags.length).toBeGreaterThan(20);
  expect(flags.filter((name) => !listed.includes(name))).toEqual([]);
  expect(listed.filter((name, index) => listed.indexOf(name) !== index)).toEqual([]);
});

test('flags that the notes list as absent do not exist', () => {
  const absent = namesIn(FLAGS.filter(([, verdict]) => verdict === 'absent'));
  expect(absent.filter((name) => flags.includes(name))).toEqual([]);
});
