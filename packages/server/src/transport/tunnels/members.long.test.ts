/** What runs on the peer connections also runs through tunnels. */
import { temporaryDirectory } from '@polder/test-support/directories';
import {
  closeMembers,
  type MemberPlacement,
  STABLE_TIMING,
  startClusterOf,
  startTrackedMember,
} from '@polder/test-support/in-process-cluster';
import { loopbackMembers } from '@polder/test-support/ports';
import { afterEach, beforeEach, expect, test, vi } from 'vitest';
import { MEMBER_NAMES, pbftOptions } from '../../../test/pbft.ts';
import { type Member, startMember } from '../../index.ts';
import { replicatedSqlite } from '../../sqlite/index.ts';
import { PeerTransport } from '../peer-transport.ts';

type Database = Awaited<ReturnType<typeof replicatedSqlite>>;

const LIMIT = { timeoutMs: 60_000 };
const PATIENT = { timeout: 60_000 };
const spyOnListen = () => vi.spyOn(PeerTransport.prototype, 'listen');
let listen: ReturnType<typeof spyOnListen>;

beforeEach(() => void (listen = spyOnListen()));
afterEach(async () => {
  listen.mockRestore();
  await closeMembers();
});

/** Breaks all links of one member, except that to `relay`. */
function keepOnlyLink(member: number, relay: number): void {
  for (const transport of listen.mock.contexts as PeerTransport[]) {
    const peers = transport.traffic().map(({ peer }) => peer);
    if (peers.includes(member)) continue;
    for (const peer of peers) transport.setLinkBroken(peer, peer !== relay);
  }
}

const readStatus = async (member: Member | undefined, field: string) =>
  ((await (await fetch(`${member?.clientUrl}/polder/status`)).json()) as Record<string, unknown>)[field];
const idOf = ({ name }: { readonly name: string }) => Number(name.slice(1));

test('under PBFT, a member with one working link writes and reads', async () => {
  const members = (await loopbackMembers(4)).map((member, index) => ({
    ...member,
    name: MEMBER_NAMES[index] as string,
  }));
  const cluster = await Promise.all(
    MEMBER_NAMES.map((name) => startTrackedMember({ dataDirectory: null, ...pbftOptions(name), members })),
  );
  await Promise.all(cluster.map((member) => member.put('ready', '', LIMIT)));
  keepOnlyLink(4, 3);
  await expect.poll(() => cluster[3]?.put('key', 'relayed', LIMIT), PATIENT).toBeDefined();
  // The member counts as cut off until its tunnels are open, and the put may have ended before that.
  const { entry } = await vi.waitFor(async () => ({ entry: await cluster[3]?.get('key', LIMIT) }), PATIENT);
  expect(String(Buffer.from(entry?.value ?? []))).toBe('relayed');
  await expect.poll(() => readStatus(cluster[3], 'peersRelayed'), PATIENT).toHaveLength(2);
});

test("a member without a link to the leader shares SQLite's write lock with it", async () => {
  const start = (placement: MemberPlacement) =>
    replicatedSqlite({ ...placement, dataDirectory: placement.dataDirectory ?? '', timing: STABLE_TIMING });
  const migrate = (db: Database) => db.migrate('create table counters (value); insert into counters values (0)', LIMIT);
  const { leader, followers } = await startClusterOf(start, migrate, {
    transport: 'tcp',
    directory: temporaryDirectory(),
  });
  keepOnlyLink(idOf(followers[0]), idOf(followers[1]));
  const count = async (db: Database) => {
    for (let turn = 0; turn < 20; turn++) await db.execute('update counters set value = value + 1', [], LIMIT);
  };
  await Promise.all([count(followers[0]), count(leader)]);
  expect(await followers[0].read((sql) => sql.prepare('select value from counters').get(), LIMIT)).toEqual({
    value: 40,
  });
});

test('a member that has fallen behind gets its snapshot through a tunnel', async () => {
  const sizes = { snapshotEntries: 10, trailingEntries: 0 };
  const start = (placement: MemberPlacement) => startMember({ ...placement, timing: STABLE_TIMING }, { sizes });
  const warmUp = (member: Member) => member.put('ready', '', LIMIT);
  const { leader, followers } = await startClusterOf(start, warmUp, {
    transport: 'tcp',
    directory: temporaryDirectory(),
  });
  const [behind, relay] = followers;
  keepOnlyLink(idOf(behind), 0);
  for (let index = 0; index < 40; index++) await leader.put(`key/${index}`, Buffer.alloc(500_000, index), LIMIT);
  keepOnlyLink(idOf(behind), idOf(relay));
  await expect.poll(() => readStatus(behind, 'keys'), PATIENT).toBe(41);
  expect(await readStatus(behind, 'peersRelayed')).toEqual([{ name: leader.name, relays: [relay.name] }]);
  const metrics = await (await fetch(`${behind.clientUrl}/metrics`)).text();
  expect(metrics).toMatch(/^polder_peer_relays\{To="\w+"\} 1$/m);
  expect(metrics).toMatch(/^polder_snapshots_installed_total [1-9]/m);
  expect((await fetch(`${behind.clientUrl}/readyz`)).status).toBe(200);
});
