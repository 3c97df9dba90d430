import { Command } from 'commander';
import { expect, test } from 'vitest';
import { addDeprecatedAlias } from './deprecated-flag.ts';
import { integerParser } from './integer-flag.ts';
import { buildProgram } from './program.ts';
import { createProcessTerminal } from './terminal.ts';

function parse(...args: string[]): unknown {
  const command = new Command()
    .exitOverride()
    .configureOutput({ writeErr: () => {} })
    .option('--trials <n>', '', integerParser(1, 9), 1)
    .action(() => {});
  addDeprecatedAlias(command, '--starts <n>', '--trials');
  return command.parse(args, { from: 'user' }).getOptionValue('trials');
}

test('a deprecated flag sets its replacement, with the same validation', () => {
  expect([parse(), parse('--trials', '2'), parse('--starts', '3')]).toEqual([1, 2, 3]);
  expect(() => parse('--starts', '10')).toThrow(expect.objectContaining({ code: 'commander.invalidArgument' }));
});

test('giving both a deprecated flag and its replacement is an error', () => {
  const error = expect.objectContaining({ code: 'commander.conflictingOption' });
  expect(() => parse('--trials', '2', '--starts', '3')).toThrow(error);
});

test.each([
  ['zoo', '--starts'],
  ['chaos', '--stretch'],
])('polder %s still accepts %s, and its help names the replacement', async (name, flag) => {
  const program = await buildProgram(name, createProcessTerminal(), () => {});
  const command = program.commands.find((each) => each.name() === name);
  expect(command?.options.find(({ long }) => long === flag)?.description).toMatch(/^deprecated: use --/);
});
