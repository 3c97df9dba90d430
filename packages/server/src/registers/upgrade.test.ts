import { mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { gunzipSync } from 'node:zlib';
import { temporaryDirectory } from '@polder/test-support/directories';
import { expect, test } from 'vitest';
import { startMember, text } from '../index.ts';

const SETTINGS = { buckets: [{ prefix: 'carts/', admits: 'siblings' }] } as const;

test('the registers, tokens and contexts of rules version 4 work after the upgrade, and after a restart', async () => {
  const dataDirectory = temporaryDirectory();
  const archive = readFileSync(join(import.meta.dirname, 'rules-4-member.fixture.json.gz'));
  const { files, token, context } = JSON.parse(gunzipSync(archive).toString());
  for (const [path, base64] of Object.entries<string>(files)) {
    mkdirSync(join(dataDirectory, path, '..'), { recursive: true });
    writeFileSync(join(dataDirectory, path), base64, 'base64');
  }
  const session = { level: 'causal', token: Buffer.from(token, 'base64'), timeoutMs: 60_000 } as const;
  for (const cart of [['tea', 'milk'], ['merged']]) {
    await using member = await startMember({ dataDirectory, registers: SETTINGS });
    const { registers } = member;
    await registers.write('plain/ttl', 'new', { ...session, ttl: '1h' });
    const { entries } = await registers.range('', session);
    expect(entries.map(({ value }) => text(value))).toEqual([...cart, 'causal', 'eventual', 'strong', 'new']);
    await registers.writeSibling('carts/a', 'merged', { ...session, context: Buffer.from(context, 'base64') });
  }
});
