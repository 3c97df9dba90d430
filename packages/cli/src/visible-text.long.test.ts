/** Text from a file or a cluster must not be able to control the user's terminal. */
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { startMember } from '@polder/server';
import { temporaryDirectory } from '@polder/test-support/directories';
import { expect, test } from 'vitest';
import { runProgram } from './program.ts';
import { withEscaping } from './visible-text.ts';

/** Clears the screen in two ways, and reverses the text that follows. */
const CONTROL_SEQUENCES = '\u001b[2J\u009b2J\u202e';
const ESCAPED = '\\u001b[2J\\u009b2J\\u202e';

async function runForOutput(...args: string[]): Promise<string> {
  const lines: string[] = [];
  const print = (text: string): void => void lines.push(text);
  await runProgram(args, { data: print, progress: print, bytes: () => {}, style: (_, text) => text });
  return lines.join('\n');
}

function writeInput(content: string): string {
  const path = join(temporaryDirectory(), 'input.json');
  writeFileSync(path, content);
  return path;
}

function writeTrace(fields: object): string {
  const trace = { polder: 'trace', version: 1, scenario: 'raft', seed: 1, members: 3, troubleUs: 1 };
  return writeInput(JSON.stringify({ ...trace, script: [], frames: [], hashes: [], ...fields }));
}

test('`polder replay` escapes the invariant name stored in a trace', async () => {
  const output = await runForOutput('replay', writeTrace({ violation: { rule: CONTROL_SEQUENCES, sentence: '' } }));
  expect(output).toContain(`no longer violates "${ESCAPED}`);
});

test('error messages escape text quoted from a file', async () => {
  expect(await runForOutput('replay', writeTrace({ scenario: CONTROL_SEQUENCES }))).toContain(`scenario "${ESCAPED}"`);
});

test('`polder trace` escapes the text of an event, even in JSON', async () => {
  const log = writeInput(`a {"a":1} ${CONTROL_SEQUENCES}\na {"a":2} last\n`);
  const parser = '(?<host>\\S+) (?<clock>{.*}) (?<event>.*)';
  expect(await runForOutput('trace', 'past', log, 'a:2', '--parser', parser, '--json')).toContain(ESCAPED);
});

test('`polder plan` escapes the name of a file', async () => {
  // Windows allows no ESC in file names.
  const svg = join(temporaryDirectory(), 'plan\u202e.svg');
  expect(await runForOutput('plan', '--requests', '10', '--svg', svg)).toContain('plan\\u202e.svg');
});

test('a member’s name is escaped, so it cannot inject a table row', async () => {
  const name = `a${CONTROL_SEQUENCES}\nb`;
  await using member = await startMember({ name, members: [{ name, id: 1, clientPort: 0 }] });
  await member.put('ready', '');
  for (const command of [['status'], ['member', 'list']]) {
    expect(await runForOutput(...command, '--endpoints', member.clientUrl ?? '')).toContain(`a${ESCAPED}\\u000ab`);
  }
});

test('keeps the CLI’s own colour codes, but escapes colour codes inside a name', () => {
  const lines: string[] = [];
  const print = (text: string): void => void lines.push(text);
  const red = (text: string): string => `\u001b[31m${text}\u001b[39m`;
  const terminal = withEscaping({ data: print, progress: print, bytes: () => {}, style: (_, text) => red(text) });
  terminal.progress(`${terminal.style('red', 'error:')} ${red('name')}`);
  expect(lines).toEqual([`${red('error:')} \\u001b[31mname\\u001b[39m`]);
});
