import { type Member, startMember } from '@polder/server';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { runProgram } from '../program.ts';
import type { Terminal } from '../terminal.ts';

const BINARY = Uint8Array.of(0xff, 0x00, 0xfe);

let member: Member;

beforeAll(async () => {
  member = await startMember({ name: 'm1', members: [{ name: 'm1', id: 1, clientPort: 0 }] });
  await member.put('bytes', BINARY);
});

afterAll(() => member.close());

async function runForOutput(...args: string[]): Promise<Buffer> {
  const stdoutChunks: Uint8Array[] = [];
  const terminal: Terminal = {
    data: (text) => void stdoutChunks.push(Buffer.from(`${text}\n`)),
    bytes: (bytes) => void stdoutChunks.push(bytes),
    progress: () => undefined,
    style: (_style, text) => text,
  };
  expect(await runProgram([...args, '--endpoints', member.clientUrl ?? ''], terminal)).toBe(0);
  return Buffer.concat(stdoutChunks);
}

test('prints binary values unchanged, including in transaction results', async () => {
  const expected = Buffer.concat([Buffer.from('bytes\n'), BINARY, Buffer.from('\n')]);
  expect(await runForOutput('get', 'bytes')).toEqual(expected);
  expect(await runForOutput('txn', '--then', 'get bytes')).toEqual(Buffer.concat([Buffer.from('SUCCESS\n'), expected]));
});

test('encodes binary values as base64 in JSON', async () => {
  const getOutput = await runForOutput('get', 'bytes', '--json');
  expect(JSON.parse(getOutput.toString())).toMatchObject({ kvs: [{ key: 'bytes', valueBase64: '/wD+' }] });
  const txnOutput = await runForOutput('txn', '--then', 'get bytes', '--json');
  expect(JSON.parse(txnOutput.toString())).toMatchObject({ responses: [{ kvs: [{ valueBase64: '/wD+' }] }] });
});
