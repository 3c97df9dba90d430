import { describe, expect, it, onTestFinished } from 'vitest';
import { ScriptedServer } from '../../../test/scripted-server.ts';
import { connectBasicStore } from '../../connect/connect.ts';
import { GrpcCode, GrpcError } from '../../grpc/status.ts';
import { type Clock, systemClock } from '../../support/clock.ts';

const LONG_TIMEOUT = { timeout: '60s' };
const REFUSAL = new GrpcError(GrpcCode.invalidArgument, 'etcdserver: authentication failed');

const OWN_IDS = { clusterId: 1n, instanceId: 'a' };
const NAMESAKE_IDS = { clusterId: 1n, instanceId: 'b' };

/**
 * Connects to two addresses, of which the second belongs to another cluster. With `isAdvertised`, the client gets that
 * one from the member list.
 */
async function connectToTwoClusters(otherIds: object, isAdvertised = false) {
  const [own, other] = [await ScriptedServer.start(), await ScriptedServer.start()];
  Object.assign(own, OWN_IDS, { addresses: isAdvertised ? [other.address] : [] });
  Object.assign(other, otherIds, { revision: 99 });
  const clock: Clock = {
    ...systemClock,
    random: () => 0,
    sleep: (ms, ...more) => systemClock.sleep(Math.min(ms, 50), ...more),
  };
  const options = { ...LONG_TIMEOUT, user: { name: 'ann', password: 'secret' } };
  other.remainingNoLeaderErrors = Infinity;
  const store = await connectBasicStore(isAdvertised ? [own.address] : [own.address, other.address], options, clock);
  other.remainingNoLeaderErrors = 0;
  other.passwords.length = 0;
  onTestFinished(async () => {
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
  return { store, own, other, loseLeader, readRevision };
}

describe.each([
  ['another name', { clusterId: 2n ** 63n }],
  ['the same name', NAMESAKE_IDS],
])('a client beside a cluster of %s', (_, otherIds) => {
  it.each([
    ['configured', false],
    ['advertised', true],
  ])(
    'waits for its own cluster, and sends no password to the other at an address that is %s',
    async (_, isAdvertised) => {
      const { own, other, loseLeader, readRevision } = await connectToTwoClusters(otherIds, isAdvertised);
      await loseLeader();
      const revision = readRevision();
      await loseLeader();
      own.remainingNoLeaderErrors = 0;
      expect([await revision, other.passwords]).toEqual([own.revision, []]);
    },
  );

  it('names the other cluster and the remedy in the errors of calls, and in the status', async () => {
    const { store, other, loseLeader } = await connectToTwoClusters(otherIds);
    await loseLeader();
    const text = expect.stringMatching(`${other.address} leads to another cluster \\(.+\\).*connect again`);
    await expect(store.put('a', 'b', { timeout: 1 })).rejects.toMatchObject({ outcome: 'notApplied', message: text });
    expect(await store.status(LONG_TIMEOUT)).toContainEqual({ endpoint: other.address, problem: text });
    expect(other.writeCount).toBe(0);
  });

  it('fails if its own cluster refuses its login', async () => {
    const { own, loseLeader, readRevision } = await connectToTwoClusters(otherIds);
    own.loginError = REFUSAL;
    await loseLeader();
    await expect(readRevision()).rejects.toMatchObject({ code: 'Unauthenticated' });
  });

  it('does not log in again when a proxy has led its token to the other cluster', async () => {
    const { own, readRevision } = await connectToTwoClusters(otherIds);
    const { connectionCount } = own;
    const readError = new GrpcError(GrpcCode.unauthenticated, 'etcdserver: invalid auth token');
    Object.assign(own, otherIds, { readError, passwords: [] });
    const revision = readRevision();
    await expect.poll(() => own.connectionCount, { timeout: 20_000 }).toBeGreaterThan(connectionCount + 1);
    expect(own.passwords).toEqual([]);
    Object.assign(own, OWN_IDS, { readError: null });
    expect(await revision).toBe(own.revision);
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
});

it('a member without a random id counts as the own cluster, and leaves the known id in place', async () => {
  const { own, other, loseLeader, readRevision } = await connectToTwoClusters({});
  own.remainingNoLeaderErrors = Infinity;
  await expect.poll(readRevision, { timeout: 20_000 }).toBe(other.revision);
  Object.assign(other, NAMESAKE_IDS);
  const revision = readRevision();
  await loseLeader();
  own.remainingNoLeaderErrors = 0;
  expect(await revision).toBe(own.revision);
});
