import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { temporaryDirectory } from '@polder/test-support/directories';
import { afterEach, expect, onTestFinished, test, vi } from 'vitest';
import { resolveOptions } from './options.ts';

const SECRET = '00112233445566778899aabbccddeeff';
const keyOf = (options: object) => resolveOptions(options).peerKey;

afterEach(() => void vi.unstubAllEnvs());

test('the option, a file as an editor saves it, and both variables give the same key', () => {
  const key = keyOf({ peerSecret: SECRET });
  const file = join(temporaryDirectory(), 'secret');
  writeFileSync(file, `\ufeff${SECRET}\r\n`);
  expect([keyOf({}), keyOf({ peerSecret: { file } })]).toEqual([null, key]);
  vi.stubEnv('POLDER_PEER_SECRET', SECRET);
  expect(keyOf({ peerSecret: undefined })).toEqual(key);
  expect(keyOf({ peerSecret: `${SECRET}0` })).not.toEqual(key);
  vi.stubEnv('POLDER_PEER_SECRET', '').stubEnv('POLDER_PEER_SECRET_FILE', file);
  expect(keyOf({})).toEqual(key);
});

test.each([
  ['a short secret', 'hunter2', 'at least 32'],
  ['a secret in an array', ['hunter2'], 'must be a string'],
  ['a missing file', { file: 'no-such-file' }, 'no-such-file'],
])('%s is refused, and not repeated in the error', (_, peerSecret, problem) => {
  expect(() => keyOf({ peerSecret })).toThrow(problem);
  expect(() => keyOf({ peerSecret })).not.toThrow('hunter2');
});

test('a stub of the simulator’s global turns off neither the secret nor the guard of the ports', () => {
  vi.stubGlobal('polder', { expose() {}, exposeRole() {}, reached() {} });
  onTestFinished(() => void vi.unstubAllGlobals());
  expect(resolveOptions({ peerSecret: SECRET })).toMatchObject({ peerKey: expect.any(Buffer), trustNetwork: false });
});

test('the path of a file is refused as the text of a secret, but gives its former key from inside a file', () => {
  const path = join(temporaryDirectory(), 'the-peer-secret-of-this-cluster.txt');
  const formerKey = keyOf({ peerSecret: path });
  writeFileSync(path, SECRET);
  expect(() => keyOf({ peerSecret: path })).toThrow(/is the path of a file.*write the path itself into a new file/);
  vi.stubEnv('POLDER_PEER_SECRET', `${path}\n`);
  expect(() => keyOf({})).toThrow('is the path of a file');
  expect(() => keyOf({})).not.toThrow(path);
  writeFileSync(`${path}.new`, path);
  expect(keyOf({ peerSecret: { file: `${path}.new` } })).toEqual(formerKey);
});
