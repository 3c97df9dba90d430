import { beforeEach, expect, test } from 'vitest';
import type { LocatedCluster } from '../../cluster/locate.ts';
import type { MemberStatus } from '../../cluster/member-http.ts';
import { MemberDiscovery } from './discovery.ts';

const statuses = new Map<string, unknown>();
const members = [1, 2, 3].map((id) => ({ id, name: `m${id}`, clientUrl: `http://127.0.0.1:${id}` }));
const statusOf = (id: number) => ({ id, name: `m${id}`, members, configuration: { index: 1 } });
const listUrls = (cluster: LocatedCluster): string[] => cluster.members.map(({ url }) => url);

async function discover(url: string) {
  statuses.set(url, statusOf(1));
  const cluster = { local: null, members: [{ name: url, url, pid: null }] };
  const discovery = new MemberDiscovery(async (each) => (statuses.get(each) ?? null) as MemberStatus | null);
  return { cluster, discovery, responses: await discovery.fetchStatuses(cluster) };
}

beforeEach(() => {
  statuses.clear();
  for (const { id, clientUrl } of members) statuses.set(clientUrl, statusOf(id));
});

test('keeps polling the other members after the only endpoint has stopped', async () => {
  const { cluster, discovery, responses } = await discover('http://localhost:1');
  expect([...responses.keys()]).toEqual(['http://localhost:1', 'http://127.0.0.1:2', 'http://127.0.0.1:3']);
  statuses.delete('http://localhost:1');
  expect((await discovery.fetchStatuses(cluster)).size).toBe(2);
  expect(discovery.withAllMembers(cluster).members).toHaveLength(3);
});

test('neither shows nor trusts another server at an advertised address', async () => {
  statuses.set('http://127.0.0.1:2', { ...statusOf(2), name: 'other' });
  const { cluster, discovery, responses } = await discover('http://localhost:1');
  expect(responses.has('http://127.0.0.1:2')).toBe(false);
  expect(listUrls(discovery.withTrustedMembers(cluster))).toEqual(['http://localhost:1', 'http://127.0.0.1:3']);
});

test('does not follow an endpoint with TLS to addresses without it', async () => {
  const { cluster, discovery } = await discover('https://localhost:1');
  expect(listUrls(discovery.withAllMembers(cluster))).toEqual(['https://localhost:1', '', '']);
});
