import { join } from 'node:path';
import { readExpected, unpackPart } from '@polder/test-support/release-archives';
import { expect, test } from 'vitest';
import { startMember, text } from '../index.ts';

const SETTINGS = { buckets: [{ prefix: 'carts/', admits: 'siblings' }] } as const;

test('the registers, tokens and contexts of rules version 4 work after the upgrade, and after a restart', async () => {
  const dataDirectory = join(unpackPart('339e4d83', 'registers-of-rules-4'), 'm1');
  const { token, context } = readExpected<{ token: string; context: string }>('339e4d83', 'registers-of-rules-4');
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
