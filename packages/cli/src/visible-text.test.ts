/** Text from a file cannot control the terminal of whoever runs a command on that file. */
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { temporaryDirectory } from '@polder/test-support/directories';
import { expect, test } from 'vitest';
import { runProgram } from './program.ts';

/** Clears the screen in two ways, and reverses the text that follows. */
const CONTROLS = '\u001b[2J\u009b2J\u202e';
const ESCAPED = '\\u001b[2J\\u009b2J\\u202e';

async function outputOf(...args: string[]): Promise<string> {
  const lines: string[] = [];
  const print = (text: string): void => void lines.push(text);
  await runProgram(args, { data: print, progress: print, bytes: () => {}, style: (_, text) => text });
  return lines.join('\n');
}

function fileWith(content: string): string {
  const path = join(temporaryDirectory(), 'input.json');
  writeFileSync(path, content);
  return path;
}

function traceWith(fields: object): string {
  const trace = { polder: 'trace', version: 1, scenario: 'raft', seed: 1, members: 3, troubleUs: 1 };
  return fileWith(JSON.stringify({ ...trace, script: [], frames: [], hashes: [], ...fields }));
}

test('replay escapes the rule that a trace names', async () => {
  const output = await outputOf('replay', traceWith({ violation: { rule: CONTROLS, sentence: '' } }));
  expect(output).toContain(`no longer breaks ${ESCAPED}`);
});

test('an error escapes what it quotes from a file', async () => {
  expect(await outputOf('replay', traceWith({ scenario: CONTROLS }))).toContain(`scenario "${ESCAPED}"`);
});

test('trace escapes the text of an event, also in JSON', async () => {
  const log = fileWith(`a {"a":1} ${CONTROLS}\na {"a":2} last\n`);
  const parser = '(?<host>\\S+) (?<clock>{.*}) (?<event>.*)';
  expect(await outputOf('trace', 'past', log, 'a:2', '--parser', parser, '--json')).toContain(ESCAPED);
});

test('plan escapes the name of a file', async () => {
  // Windows allows no ESC in file names.
  const svg = join(temporaryDirectory(), 'plan\u202e.svg');
  expect(await outputOf('plan', '--requests', '10', '--svg', svg)).toContain('plan\\u202e.svg');
});
