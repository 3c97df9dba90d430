import { describe, expect, it, onTestFinished, vi } from 'vitest';
import { connectBasicStore } from '../../connect/connect.ts';
import { GrpcCode, GrpcError } from '../../grpc/status.ts';
import { type Clock, systemClock } from '../../support/clock.ts';
import { ScriptedServer } from '../../testing/scripted-server.ts';

const LONG_TIMEOUT = { timeout: '60s' };
const REFUSAL = new GrpcError(GrpcCode.invalidArgument, 'etcdserver: authentication failed');

const OWN_IDS = { clusterId: 1n, instanceId: 'a' };
const NAMESAKE_IDS = { clusterId: 1n, instanceId: 'b' };

/**
 * Connects to two addresses, of which the second belongs to another cluster. With `isAdvertised`, the client gets that
 * one from the member list. Time passes only by `advance`.
 */
async function connectToTwoClusters(otherIds: object, isAdvertised = false) {
  const [own, other] = [await ScriptedServer.start(), await ScriptedServer.start()];
  Object.assign(own, OWN_IDS, { addresses: isAdvertised ? [other.address] : [] });
  Object.assign(other, otherIds, { revision: 99 });
  let nowMs = 0;
  const clock: Clock = {
    ...systemClock,
    random: () => 0,
    monotonicMs: () => nowMs,
    sleep: (ms, ...more) => systemClock.sleep(Math.min(ms, 250), ...more),
  };
  const warn = vi.spyOn(process, 'emitWarning').mockReturnValue();
  const options = { ...LONG_TIMEOUT, user: { name: 'ann', password: 'secret' } };
  other.remainingNoLeaderErrors = Infinity;
  const store = await connectBasicStore(isAdvertised ? [own.address] : [own.address, other.address], options, clock);
  other.remainingNoLeaderErrors = 0;
  onTestFinished(async () => {
    warn.mockRestore();
    await store.close();
    await Promise.all([own.close(), other.close()]);
  });
  /** Lets the own cluster lose its leader, until the client has dialed the other one twice. */
  const loseLeader = async () => {
    const { connectionCount } = other;
    own.remainingNoLeaderErrors = Infinity;
    await expect.poll(() => other.connectionCount, { timeout: 20_000 }).toBeGreaterThan(connectionCount + 1);
  };
  const readRevision = async () => (await store.get('a', LONG_TIMEOUT)).revision;
  const listWarnings = () => warn.mock.calls.map(([, options]) => options?.code);
  return { store, own, other, loseLeader, readRevision, listWarnings, advance: (ms: number) => (nowMs += ms) };
}

describe.each([
  ['another name', { clusterId: 2n ** 63n }],
  ['the same name', NAMESAKE_IDS],
])('a client beside a cluster of %s', (_, otherIds) => {
  it('waits for an election in its own cluster, although an address leads to another', async () => {
    const { own, loseLeader, readRevision, listWarnings } = await connectToTwoClusters(otherIds);
    await loseLeader();
    const revision = readRevision();
    own.remainingNoLeaderErrors = 0;
    expect([await revision, listWarnings()]).toEqual([own.revision, []]);
  });

  it('moves to another cluster if its own stays away, as after a restore, and warns', async () => {
    const { other, loseLeader, readRevision, listWarnings, advance } = await connectToTwoClusters(otherIds);
    await loseLeader();
    advance(3_000);
    expect([await readRevision(), listWarnings()]).toEqual([other.revision, ['ClusterChanged']]);
  });

  it('keeps trying if another cluster refuses its login', async () => {
    const { own, other, loseLeader, readRevision } = await connectToTwoClusters(otherIds);
    other.loginError = REFUSAL;
    await loseLeader();
    const revision = readRevision();
    await loseLeader();
    own.remainingNoLeaderErrors = 0;
    expect(await revision).toBe(own.revision);
  });

  it('fails if its own cluster refuses its login', async () => {
    const { own, loseLeader, readRevision } = await connectToTwoClusters(otherIds);
    own.loginError = REFUSAL;
    await loseLeader();
    await expect(readRevision()).rejects.toMatchObject({ code: 'Unauthenticated' });
  });

  it('warns if the cluster behind an open connection changes, as behind a proxy', async () => {
    const { own, listWarnings, advance } = await connectToTwoClusters(otherIds);
    Object.assign(own, otherIds);
    await expect.poll(() => (advance(1_000), listWarnings()), { timeout: 20_000 }).toEqual(['ClusterChanged']);
  });

  it('passes on no response of another cluster, which a proxy may choose for any request', async () => {
    const { store, own, other } = await connectToTwoClusters(otherIds);
    const { revision, connectionCount } = own;
    other.remainingNoLeaderErrors = Infinity;
    Object.assign(own, otherIds, { revision: other.revision });
    const read = store.get('a', LONG_TIMEOUT);
    await expect.poll(() => own.connectionCount, { timeout: 20_000 }).toBeGreaterThan(connectionCount);
    Object.assign(own, OWN_IDS, { revision });
    expect((await read).revision).toBe(revision);
  });

  it('never uses an advertised address of that cluster, and sends it no password', async () => {
    const { own, other, loseLeader, readRevision, listWarnings, advance } = await connectToTwoClusters(otherIds, true);
    await loseLeader();
    advance(60_000);
    const revision = readRevision();
    await loseLeader();
    own.remainingNoLeaderErrors = 0;
    expect([await revision, listWarnings(), other.passwords]).toEqual([own.revision, [], []]);
  });
});

it('a client moves at once, and warns, if all its addresses lead to one new cluster of the same name', async () => {
  const { own, other, readRevision, listWarnings } = await connectToTwoClusters(NAMESAKE_IDS);
  Object.assign(own, NAMESAKE_IDS, { revision: other.revision });
  expect([await readRevision(), listWarnings()]).toEqual([other.revision, ['ClusterChanged']]);
});

it('a member without a random id counts as the own cluster, and leaves the known id in place', async () => {
  const { own, other, loseLeader, readRevision, listWarnings } = await connectToTwoClusters({});
  own.remainingNoLeaderErrors = Infinity;
  await expect.poll(readRevision, { timeout: 20_000 }).toBe(other.revision);
  Object.assign(other, NAMESAKE_IDS);
  const revision = readRevision();
  await loseLeader();
  own.remainingNoLeaderErrors = 0;
  expect([await revision, listWarnings()]).toEqual([own.revision, []]);
});
