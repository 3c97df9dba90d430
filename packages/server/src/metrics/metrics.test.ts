import { RangeRequest } from '@polder/client/generated/etcdserverpb/rpc';
import { utf8 } from '@polder/core';
import { temporaryDirectory } from '@polder/test-support/directories';
import {
  type Cluster,
  closeMembers,
  STABLE_TIMING,
  startCluster,
  withCurrentRoles,
  withElections,
} from '@polder/test-support/in-process-cluster';
import { waitFor } from '@polder/test-support/waiting';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import type { Member } from '../index.ts';
import { Client } from '../testing/client.ts';
import { DASHBOARD, LEGACY, type Series } from '../testing/etcd-series.ts';
import { type Metric, parsePrometheus, total } from '../testing/prometheus-text.ts';

type StatusPage = Readonly<Record<string, number | string | null>>;

const PUTS = 40;
const STORE_METRICS = [
  'etcd_disk_backend_commit_duration_seconds',
  'etcd_mvcc_db_total_size_in_bytes',
  'etcd_mvcc_db_total_size_in_use_in_bytes',
];

let leader: Member;
let before: ReadonlyMap<string, Metric>;
let after: ReadonlyMap<string, Metric>;
let status: StatusPage;

async function scrape(member: Member): Promise<ReadonlyMap<string, Metric>> {
  const response = await fetch(`${member.clientUrl}/metrics`);
  expect(response.headers.get('content-type')).toContain('version=0.0.4');
  return parsePrometheus(await response.text());
}

beforeAll(async () => {
  const options = { transport: 'tcp', directory: temporaryDirectory(), timing: STABLE_TIMING } as const;
  const cluster = await startCluster(options, (member) => member.get('ready'));
  ({ leader, before, after, status } = await withElections(0, () => withCurrentRoles(cluster), load));
});

let keys = 0;

async function load({ leader: member }: Cluster) {
  const client = await Client.of(member);
  const first = await scrape(member);
  for (let i = 0; i < PUTS; i++) await client.put(`key ${keys++}`, { value: utf8('x'.repeat(2_000)) });
  for (let i = 0; i < 20; i++) await client.get('key 1');
  await fetch(`${member.clientUrl}/health`);
  // The store is flushed periodically, after the puts were acknowledged.
  const last = await waitFor('the store to be written', async () => {
    const now = await scrape(member);
    return STORE_METRICS.every((name) => total(metric(name, now), name) > total(metric(name, first), name)) && now;
  });
  const page = (await (await fetch(`${member.clientUrl}/polder/status`)).json()) as StatusPage;
  await client.close();
  return { leader: member, before: first, after: last, status: page };
}

afterAll(closeMembers);

function metric(name: string, at = after): Metric {
  const found = at.get(name);
  if (found === undefined) throw new Error(`${name} is not among the metrics`);
  return found;
}

const sample = (name: string, labels: Readonly<Record<string, string>> = {}): number =>
  metric(name)
    .samples.filter((each) => Object.entries(labels).every(([label, value]) => each.labels[label] === value))
    .reduce((sum, { value }) => sum + value, 0);

describe('after a little load, the metrics that etcd’s dashboard and alerts read', () => {
  it.each(DASHBOARD.concat(LEGACY))('$name is a $type, and goes $moves', ({ name, type, moves, labels }: Series) => {
    const found = metric(name);
    expect(found.type).toBe(type);
    expect(found.help).not.toBe('');
    expect(found.samples.length).toBeGreaterThan(0);
    for (const label of labels ?? []) expect(found.samples[0]?.labels).toHaveProperty(label);
    if (moves === 'up') expect(total(found, name)).toBeGreaterThan(total(metric(name, before), name));
  });
});

describe('a member’s metrics', () => {
  it('count calls, messages and syncs', () => {
    const putLabels = { grpc_service: 'etcdserverpb.KV', grpc_method: 'Put', grpc_type: 'unary' };
    const puts = (at: ReadonlyMap<string, Metric>): number =>
      metric('grpc_server_handled_total', at)
        .samples.filter(({ labels }) => labels['grpc_method'] === 'Put' && labels['grpc_code'] === 'OK')
        .reduce((sum, { value }) => sum + value, 0);
    expect(puts(after) - puts(before)).toBe(PUTS);
    expect(sample('grpc_server_started_total', putLabels)).toBe(puts(after));
    expect(sample('grpc_server_msg_received_total', putLabels)).toBe(puts(after));
    expect(sample('etcd_mvcc_put_total') - total(metric('etcd_mvcc_put_total', before), 'etcd_mvcc_put_total')).toBe(
      PUTS,
    );
    // Each put waited for the previous one, so each had its own sync.
    const syncs = 'etcd_disk_wal_fsync_duration_seconds';
    expect(total(metric(syncs), syncs) - total(metric(syncs, before), syncs)).toBeGreaterThanOrEqual(PUTS);
    expect(sample('etcd_network_client_grpc_received_bytes_total')).toBeGreaterThan(PUTS * 2_000);
    expect(sample('polder_store_file_used_bytes')).toBeLessThanOrEqual(sample('polder_store_file_bytes') ?? 0);
    expect(sample('etcd_server_proposals_pending')).toBe(0);
    for (const { name, value } of metric('etcd_network_peer_round_trip_time_seconds').samples) {
      if (name.endsWith('_count')) expect(value).toBeGreaterThan(0);
    }
  });

  it('have histograms with etcd’s bounds, whose buckets add up to the count', () => {
    const bounds = (name: string): string[] => [
      ...new Set(
        metric(name)
          .samples.filter((each) => each.name.endsWith('_bucket'))
          .map(({ labels }) => labels['le'] ?? ''),
      ),
    ];
    expect(bounds('etcd_disk_wal_fsync_duration_seconds').slice(0, 4)).toEqual(['0.001', '0.002', '0.004', '0.008']);
    expect(bounds('etcd_disk_wal_fsync_duration_seconds').slice(-2)).toEqual(['8.192', '+Inf']);
    expect(bounds('etcd_network_peer_round_trip_time_seconds').slice(0, 2)).toEqual(['0.0001', '0.0002']);
    expect(bounds('etcd_network_peer_round_trip_time_seconds').slice(-2)).toEqual(['3.2768', '+Inf']);
    expect(bounds('grpc_server_handling_seconds')).toHaveLength(12);
    const fsync = metric('etcd_disk_wal_fsync_duration_seconds').samples;
    const counts = fsync.filter(({ name }) => name.endsWith('_bucket')).map(({ value }) => value);
    expect(counts).toEqual([...counts].sort((a, b) => a - b));
    expect(counts.at(-1)).toBe(fsync.find(({ name }) => name.endsWith('_count'))?.value);
  });

  it('agree with its status', () => {
    expect(sample('etcd_server_proposals_committed_total')).toBe(status['commit']);
    expect(sample('etcd_server_proposals_applied_total')).toBe(status['applied']);
    expect(sample('polder_raft_last_index')).toBe(status['lastIndex']);
    expect(sample('polder_raft_term')).toBe(status['term']);
    expect(sample('etcd_debugging_mvcc_keys_total')).toBe(status['keys']);
    expect(sample('etcd_debugging_mvcc_current_revision')).toBe(status['revision']);
    expect(sample('etcd_server_quota_backend_bytes')).toBe(2 * 1024 ** 3);
    expect(sample('polder_data_bytes')).toBeGreaterThan(PUTS * 2_000);
    // etcd's alerts compare these with the quota and with each other.
    expect(sample('etcd_mvcc_db_total_size_in_bytes')).toBe(sample('polder_data_bytes'));
    expect(sample('etcd_mvcc_db_total_size_in_use_in_bytes')).toBe(sample('polder_data_bytes'));
    expect(sample('etcd_server_is_leader')).toBe(1);
  });

  it('never use names that clients have chosen', async () => {
    const client = await Client.of(leader);
    await expect(client.call('made.Up/Name', RangeRequest)).rejects.toThrow();
    await client.close();
    const text = await (await fetch(`${leader.clientUrl}/metrics`)).text();
    expect(text).not.toContain('made.Up');
    expect(text).toContain('\npolder_grpc_unknown_calls_total 1\n');
  });
});
