/** A client whose address leads to another real cluster for a while. */
import { connect } from '@polder/client';
import { connect as connectPage } from '@polder/client/browser';
import { LocalNetwork, type MemberOptions } from '@polder/server';
import { failureOf } from '@polder/test-support/failure';
import { closeMembers, startTrackedMember } from '@polder/test-support/in-process-cluster';
import { freePort } from '@polder/test-support/ports';
import { FaultyProxy } from '@polder/test-support/proxy';
import { afterEach, describe, expect, onTestFinished, test, vi } from 'vitest';

afterEach(closeMembers);

const PATIENT = { timeout: '60s' } as const;
const HASTY = { timeout: '300ms' } as const;
const POLLING = { timeout: 60_000 };

/** Starts two clusters that both advertise the address of one tunnel, which leads to the first. */
async function startTwoClusters(otherOptions: Partial<MemberOptions>) {
  const ownPort = await freePort();
  const otherPort = await freePort();
  const tunnel = await FaultyProxy.start(ownPort);
  const warn = vi.spyOn(process, 'emitWarning').mockReturnValue();
  onTestFinished(async () => {
    warn.mockRestore();
    await tunnel.close();
  });
  const url = `http://${tunnel.address}`;
  const start = async (port: number, options: Partial<MemberOptions>) => {
    const members = [{ name: 'm1', id: 1, clientHost: '127.0.0.1', clientPort: Number(new URL(url).port) }];
    const listenClientUrls = [`http://127.0.0.1:${port}`];
    const keys = options.consensus === 'pbft' && { signing: new LocalNetwork().signingKeys('m1', ['m1']) };
    const member = await startTrackedMember({ name: 'm1', members, listenClientUrls, ...keys, ...options });
    await member.put('first', 'commit');
    return member;
  };
  const own = await start(ownPort, { consensus: otherOptions.consensus });
  const other = await start(otherPort, otherOptions);
  const leadTo = (member: typeof own): void => {
    tunnel.targetPort = member === own ? ownPort : otherPort;
    tunnel.disconnect();
  };
  const explanation = new RegExp(
    `${tunnel.address} leads to another cluster \\(id [0-9a-f]+, instance .*connect again`,
  );
  return { url, own, other, otherPort, leadTo, explanation, warn };
}

describe.each([
  ['the same name', {}],
  ['the same name under PBFT', { consensus: 'pbft' as const }],
  ['another name', { cluster: 'staging' }],
])('while its address leads to a cluster of %s', (_, otherOptions) => {
  test.each([
    ['gRPC', connect],
    ['JSON', connectPage],
  ])('calls over %s fail and a watch waits, until the own cluster is back', async (_, connectTo) => {
    const { url, own, other, leadTo, explanation } = await startTwoClusters(otherOptions);
    await using store = await connectTo([url], PATIENT);
    const changes = store.watch('key')[Symbol.asyncIterator]();
    const change = changes.next();
    await store.put('before', 'value', PATIENT);
    // The other cluster is further ahead than the watch, so only its ids show that it has another history.
    for (let count = 0; count < 5; count++) await other.put('key', 'other');
    leadTo(other);
    await expect
      .poll(async () => (await failureOf(store.put('stray', '', HASTY))).message, POLLING)
      .toMatch(explanation);
    expect(await failureOf(store.get('key', HASTY))).toMatchObject({ code: 'NoAnswer', outcome: 'notApplied' });
    expect(await other.get('stray')).toBeNull();
    await own.put('key', 'own');
    leadTo(own);
    expect((await change).value).toMatchObject({ entry: { text: 'own' } });
    expect((await store.get('key', PATIENT)).entry?.text).toBe('own');
    await changes.return?.();
  });

  test('a write over JSON is refused, if it is the first request to get there', async () => {
    const { url, other, otherPort } = await startTwoClusters(otherOptions);
    await using store = await connectPage([url], PATIENT);
    const realFetch = fetch;
    const misroute = (input: unknown, init?: RequestInit) =>
      realFetch(String(input).replace(url, `http://127.0.0.1:${otherPort}`), init);
    const spy = vi.spyOn(globalThis, 'fetch').mockImplementationOnce(misroute);
    onTestFinished(() => spy.mockRestore());
    await store.put('key', 'own', PATIENT);
    expect(await other.get('key')).toBeNull();
  });

  test('the registers fail, until the own cluster is back', async () => {
    const { url, own, other, leadTo, explanation } = await startTwoClusters(otherOptions);
    await using store = await connect([url], PATIENT);
    await store.registers.write('key', 'own', PATIENT);
    leadTo(other);
    const write = () => store.registers.write('stray', 'value', HASTY);
    await expect.poll(async () => (await failureOf(write())).message, POLLING).toMatch(explanation);
    leadTo(own);
    expect((await store.registers.read('key', PATIENT)).entry?.text).toBe('own');
  });
});

test('a lock is not taken in the other cluster, and StillRetrying and timeouts name that cluster', async () => {
  const { url, own, other, leadTo, explanation, warn } = await startTwoClusters({});
  await using store = await connect([url], PATIENT);
  leadTo(other);
  const lock = store.lock('payout');
  await expect
    .poll(() => warn.mock.calls, POLLING)
    .toContainEqual([expect.stringMatching(explanation), { code: 'StillRetrying' }]);
  const limits = { timeout: '200ms' };
  await expect(store.lock('other', limits)).rejects.toThrow(explanation);
  await expect(store.queue('jobs').add(1, limits)).rejects.toThrow(explanation);
  leadTo(own);
  await using held = await lock;
  expect(held.signal.aborted).toBe(false);
  expect((await other.range({ prefix: '' })).kvs).toHaveLength(1);
});
