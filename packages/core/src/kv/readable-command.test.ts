import { expect, test } from 'vitest';
import { utf8 } from '../base/bytes.ts';
import { encodeKvRequest } from './codec.ts';
import { decodeStoreCommand } from './readable-command.ts';

test('a command shows UTF-8 as text, and other bytes as numbers', () => {
  const bytes = encodeKvRequest({ type: 'put', key: utf8('ä'), value: Uint8Array.of(0, 255) });
  expect(decodeStoreCommand(bytes)?.command).toMatchObject({ key: 'ä', value: [0, 255] });
});
