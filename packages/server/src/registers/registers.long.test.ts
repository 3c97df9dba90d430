/** Tests the registers on three members with real sockets and files. */

import { text } from '@polder/core/internal';
import { temporaryDirectory } from '@polder/test-support/directories';
import { closeMembers } from '@polder/test-support/in-process-cluster';
import { setLinks } from '@polder/test-support/links';
import { loopbackMembers } from '@polder/test-support/ports';
import { retryOn, waitFor } from '@polder/test-support/waiting';
import { afterEach, beforeEach, describe, expect, it } from 'vitest';
import { startRegistersCluster, startRegistersMember } from '../../test/registers.ts';
import { type Member, startMember } from '../index.ts';
import { RegistersClient, type RegisterWriteOptions } from './registers-client.ts';

let directory: string;

beforeEach(() => {
  directory = temporaryDirectory();
});

afterEach(closeMembers);

async function readValue(registers: RegistersClient, key: string): Promise<string | null> {
  const { value } = await registers.read(key);
  return value === null ? null : text(value);
}

describe('registers', () => {
  it('all consistency levels are served, and each result lists the members that took part', async () => {
    const [m1, m2] = await startRegistersCluster('tcp');
    await m1.registers.write('name', 'taken', { level: 'strong' });
    const read = await m2.registers.read('name', { level: 'strong' });
    expect(read).toMatchObject({ level: 'strong', stalenessMs: 0 });
    expect(read.reached.length).toBeGreaterThanOrEqual(2);
    expect(read.value && text(read.value)).toBe('taken');

    for (const level of ['weak', 'eventual', 'causal'] as const) {
      const writeResult = await m1.registers.write(`at/${level}`, level, { level });
      expect(writeResult).toMatchObject({ level, reached: [1] });
    }
    const { entries, more } = await m1.registers.range('at/', { limit: 2 });
    expect(entries.map(({ key }) => key)).toEqual(['at/causal', 'at/eventual']);
    expect(more).toBe(true);

    await m1.registers.write('at/strong', 'strong', { level: 'strong' });
    const range = await m2.registers.range('at/s', { level: 'strong' });
    expect(range).toMatchObject({ level: 'strong', entries: [{ key: 'at/strong' }], more: false });

    const causalWrite = await m1.registers.write('question', 'why', { level: 'causal', token: new Uint8Array(0) });
    const tokenOption = causalWrite.token === null ? {} : { token: causalWrite.token };
    const causalRead = await m2.registers.read('question', { level: 'causal', ...tokenOption });
    expect(causalRead.value && text(causalRead.value)).toBe('why');

    await m1.registers.delete('name', { level: 'strong' });
    expect((await m2.registers.read('name', { level: 'strong' })).value).toBeNull();
    expect(await m1.get('at/weak')).toBeNull();
  });

  it('without a majority only levels below `strong` succeed, and members converge after healing', async () => {
    const [m1, m2, m3] = await startRegistersCluster('tcp');
    await m1.registers.write('x', 'old', { level: 'strong' });
    await setLinks(m1, 'block');

    const strongWrite = m1.registers.write('x', 's', { level: 'strong', timeoutMs: 300 });
    await expect(strongWrite).rejects.toMatchObject({ code: 'NoMajority', outcome: 'notApplied' });
    const read = m1.registers.read('x', { level: 'strong', timeoutMs: 300 });
    await expect(read).rejects.toMatchObject({ code: 'NoMajority', outcome: 'notApplied' });
    const degradable = { level: 'strong', degradeTo: 'eventual', timeoutMs: 300 } as const;
    const degraded = await retryOn(
      () => m1.registers.write('y', 'less', degradable),
      ({ code }) => code === 'NoMajority',
    );
    expect(degraded).toMatchObject({ level: 'eventual', reached: [1] });
    for (const level of ['weak', 'eventual', 'causal'] as const) await m1.registers.write(level, 'here', { level });
    expect((await m2.registers.write('z', 'there', { level: 'strong' })).level).toBe('strong');

    await setLinks(m1, 'clear');
    for (const { registers } of [m1, m2, m3]) {
      for (const [key, value] of [
        ['y', 'less'],
        ['z', 'there'],
        ['eventual', 'here'],
        ['causal', 'here'],
      ] as const) {
        await waitFor(`${key} to replicate`, async () => (await readValue(registers, key)) === value);
      }
    }
    await waitFor('the hints to be delivered', () =>
      [m2, m3].every((each) => each.registers.status().hintBacklog === 0),
    );
    expect(m2.registers.status().vector).toEqual(m1.registers.status().vector);
  });

  it('acknowledged writes survive a restart, even if the KV store has no quorum', async () => {
    const addresses = await loopbackMembers(3);
    const first = await startRegistersMember(directory, addresses, 'm1');
    await first.registers.write('kept', 'here', { level: 'eventual' });
    await first.close();
    const restarted = await startRegistersMember(directory, addresses, 'm1');
    expect(await readValue(restarted.registers, 'kept')).toBe('here');
    await restarted.close();
    await expect(restarted.registers.read('kept')).rejects.toMatchObject({ code: 'Stopped', outcome: 'notApplied' });
  });

  it('the JSON API serves registers, and reports if a missing register’s key exists in the KV store instead', async () => {
    const [m1] = await startRegistersCluster('tcp', {
      registers: { buckets: [{ prefix: 'carts/', admits: 'siblings' }] },
    });
    const post = async (path: string, body: object) => {
      const headers = { 'content-type': 'application/json' };
      const response = await fetch(`${m1.clientUrl}/polder/registers/${path}`, {
        method: 'POST',
        headers,
        body: JSON.stringify(body),
      });
      return { status: response.status, body: await response.json() };
    };
    const writeResponse = await post('write', { key: 'k', value: 'v', level: 'causal', token: '' });
    expect(writeResponse).toMatchObject({ status: 200, body: { key: 'k', level: 'causal', reached: [1] } });
    const read = await post('read', {
      key: 'k',
      level: 'strong',
      token: (writeResponse.body as { token: string }).token,
    });
    expect(read).toMatchObject({ status: 200, body: { value: 'v', level: 'strong' } });
    expect(await post('write', { key: 'k/b', valueBase64: '/w==' })).toMatchObject({ status: 200 });
    const range = await post('range', { prefix: 'k' });
    expect(range.body).toMatchObject({
      entries: [
        { key: 'k', value: 'v' },
        { key: 'k/b', valueBase64: '/w==' },
      ],
    });
    expect(await post('delete', { key: 'k' })).toMatchObject({ status: 200 });

    await m1.put('elsewhere', 'v');
    expect((await post('read', { key: 'elsewhere' })).body).toMatchObject({ value: null, tag: null, isInStore: true });
    expect((await post('read', { key: 'nowhere' })).body).not.toHaveProperty('isInStore');

    for (const value of ['milk', 'bread']) await post('write', { key: 'carts/a', value, context: '' });
    const cart = (await post('siblings', { key: 'carts/a' })).body as { siblings: object[]; context: string };
    expect(cart.siblings).toMatchObject([{ value: 'bread' }, { value: 'milk' }]);
    expect(await post('delete', { key: 'carts/a', context: cart.context })).toMatchObject({ status: 200 });
    expect((await post('siblings', { key: 'carts/a' })).body).toMatchObject({ siblings: [] });

    for (const invalidBody of [
      {},
      { key: 'carts/a' },
      { key: 'k', level: 'best' },
      { key: 'k', token: 'AAAA' },
      { key: 'k', degradeTo: 'weak' },
    ]) {
      expect(await post('read', invalidBody)).toMatchObject({
        status: 400,
        body: { error: { outcome: 'notApplied' } },
      });
    }
    await setLinks(m1, 'block');
    const rejected = await post('write', { key: 'k', value: 'w', level: 'strong', timeoutMs: 200 });
    expect(rejected).toMatchObject({ status: 503, body: { error: { code: 'NoMajority', outcome: 'notApplied' } } });
    const status = await (await fetch(`${m1.clientUrl}/polder/registers/status`)).json();
    expect(status).toMatchObject({ state: 'ready', records: expect.any(Number), vector: expect.any(Object) });
  });

  it('a `strong` bucket accepts only strong writes', async () => {
    const registers = { buckets: [{ prefix: 'locks/', admits: 'strong' }] } as const;
    const [m1] = await startRegistersCluster('memory', { registers });
    await m1.registers.write('locks/a', 'mine', { level: 'strong' });
    const weakerWrite = m1.registers.write('locks/a', 'yours', { level: 'eventual' });
    await expect(weakerWrite).rejects.toMatchObject({ code: 'LevelRefused', outcome: 'notApplied' });
    await m1.registers.write('elsewhere', 'v');
    const invalidSettings = [
      { buckets: [{ prefix: 'x', admits: 'weak' }] },
      { bucket: [] },
      { initial: { k: 1 } },
      'strong',
    ];
    for (const settings of invalidSettings) {
      const startPromise = startMember({ registers: settings as object });
      await expect(startPromise).rejects.toMatchObject({ code: 'InvalidRegisters' });
    }
  });

  it('initial values are readable, and a `siblings` bucket keeps concurrent values', async () => {
    const registers = { buckets: [{ prefix: 'carts/', admits: 'siblings' }], initial: { motd: 'hello' } } as const;
    const [m1, m2] = await startRegistersCluster('memory', { registers });
    expect(await readValue(m2.registers, 'motd')).toBe('hello');
    await m1.registers.writeSibling('carts/a', 'milk');
    await m1.registers.writeSibling('carts/a', 'bread', { level: 'causal' });
    const { siblings, context } = await m1.registers.siblings('carts/a');
    expect(siblings.map(({ value }) => text(value))).toEqual(['bread', 'milk']);
    await m1.registers.writeSibling('carts/a', 'milk, bread', { context });
    const merged = await m1.registers.siblings('carts/a');
    expect(merged.siblings.map(({ value }) => text(value))).toEqual(['milk, bread']);
    await m1.registers.deleteSiblings('carts/a', { context: merged.context });
    expect((await m1.registers.siblings('carts/a')).siblings).toEqual([]);
    await expect(m1.registers.read('carts/a')).rejects.toMatchObject({ code: 'SiblingsOnly' });
    await expect(m1.registers.siblings('elsewhere')).rejects.toMatchObject({ code: 'NoSiblings' });
    const strongRead = m1.registers.siblings('carts/a', { level: 'strong' } as object);
    await expect(strongRead).rejects.toMatchObject({ code: 'SiblingsOnly', outcome: 'notApplied' });
  });

  it('registers work without sockets and files', async () => {
    const [m1, m2] = await startRegistersCluster('memory');
    await m1.registers.write('k', 'v', { level: 'strong' });
    expect(text((await m2.registers.read('k', { level: 'strong' })).value ?? new Uint8Array(0))).toBe('v');
    expect(m1.registers.status()).toMatchObject({ state: 'ready', peers: [{ name: 'b' }, { name: 'c' }] });
    const aborted = m1.registers.write('k', 'w', { signal: AbortSignal.abort() });
    await expect(aborted).rejects.toMatchObject({ code: 'Cancelled', outcome: 'notApplied' });
    const malformed = m1.registers.write('k', 'w', { level: 'strong', tag: 'mine' });
    await expect(malformed).rejects.toMatchObject({ code: 'InvalidRequest', outcome: 'notApplied' });
  });

  it('the outcome stays unknown if a retried write is rejected', async () => {
    const [m1] = await startRegistersCluster('memory');
    const tag = '1.0@2.7.1';
    const retry = (signal?: AbortSignal) =>
      m1.registers.write('k', 'v', { level: 'strong', tag, ...(signal === undefined ? {} : { signal }) });
    await expect(retry(AbortSignal.abort())).rejects.toMatchObject({ code: 'Cancelled', outcome: 'unknown', tag });
    await m1.close();
    await expect(retry()).rejects.toMatchObject({ code: 'Stopped', outcome: 'unknown', tag });
    const writeWithoutRegisters = new RegistersClient(null, () => null, 4).write('k', 'v', { level: 'strong', tag });
    await expect(writeWithoutRegisters).rejects.toMatchObject({ code: 'NotServed', outcome: 'unknown', tag });
  });
});

/** Code that must not compile. Nothing here runs. */
export async function expectTypeErrors({ registers }: Member): Promise<void> {
  // @ts-expect-error: only a strong request can have a fallback level
  await registers.write('k', 'v', { level: 'eventual', degradeTo: 'weak' });
  // @ts-expect-error: the fallback level must be weaker than strong
  await registers.write('k', 'v', { level: 'strong', degradeTo: 'strong' });
  // @ts-expect-error: only strong writes can be retried with a tag
  await registers.write('k', 'v', { level: 'causal', tag: '1.0@1.1.1' });
  // @ts-expect-error: a retry with a tag cannot have a fallback level
  await registers.write('k', 'v', { level: 'strong', degradeTo: 'causal', tag: '1.0@1.1.1' });
  // @ts-expect-error: a read takes no tag
  await registers.read('k', { level: 'strong', tag: '1.0@1.1.1' });
  // @ts-expect-error: siblings cannot be read at the strong level
  await registers.siblings('k', { level: 'strong' });
  // @ts-expect-error: siblings must be durable, which the weak level does not guarantee
  await registers.writeSibling('k', 'v', { level: 'weak' });
  const valid: RegisterWriteOptions = { level: 'strong', tag: '1.0@1.1.1' };
  await registers.write('k', 'v', valid);
}
