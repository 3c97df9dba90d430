import { RangeRequest } from '@polder/client/internal/generated/etcdserverpb/rpc';
import { utf8 } from '@polder/core/internal';
import { temporaryDirectory } from '@polder/test-support/directories';
import {
  type Cluster,
  closeMembers,
  retryOnExtraElections,
  STABLE_TIMING,
  startCluster,
  withCurrentRoles,
} from '@polder/test-support/in-process-cluster';
import { waitFor } from '@polder/test-support/waiting';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { Client } from '../../test/client.ts';
import { DASHBOARD_SERIES, LEGACY_SERIES, type Series } from '../../test/etcd-series.ts';
import { type Metric, parsePrometheus, total } from '../../test/prometheus-text.ts';
import type { Member } from '../index.ts';

type StatusPage = Readonly<Record<string, number | string | null>>;

const PUT_COUNT = 40;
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
  ({ leader, before, after, status } = await retryOnExtraElections(0, () => withCurrentRoles(cluster), runLoad));
});

let keyCount = 0;

async function runLoad({ leader: member }: Cluster) {
  const client = await Client.connect(member);
  const metricsBeforeLoad = await scrape(member);
  for (let i = 0; i < PUT_COUNT; i++) await client.put(`key ${keyCount++}`, { value: utf8('x'.repeat(2_000)) });
  for (let i = 0; i < 20; i++) await client.get('key 1');
  await fetch(`${member.clientUrl}/health`);
  // The store is flushed periodically, after the puts were acknowledged.
  const metricsAfterLoad = await waitFor('the store to be written', async () => {
    const metrics = await scrape(member);
    return (
      STORE_METRICS.every(
        (name) => total(getMetric(name, metrics), name) > total(getMetric(name, metricsBeforeLoad), name),
      ) && metrics
    );
  });
  const page = (await (await fetch(`${member.clientUrl}/polder/status`)).json()) as StatusPage;
  await client.close();
  return { leader: member, before: metricsBeforeLoad, after: metricsAfterLoad, status: page };
}

afterAll(closeMembers);

function getMetric(name: string, metrics = after): Metric {
  const metric = metrics.get(name);
  if (metric === undefined) throw new Error(`${name} is not among the metrics`);
  return metric;
}

const sumSamples = (name: string, labels: Readonly<Record<string, string>> = {}): number =>
  getMetric(name)
    .samples.filter((each) => Object.entries(labels).every(([label, value]) => each.labels[label] === value))
    .reduce((sum, { value }) => sum + value, 0);

describe('the metrics that etcd’s dashboard and alerts use, after a light load', () => {
  it.each(DASHBOARD_SERIES.concat(LEGACY_SERIES))(
    '$name is a $type, trend: $trend',
    ({ name, type, trend, labels }: Series) => {
      const metric = getMetric(name);
      expect(metric.type).toBe(type);
      expect(metric.help).not.toBe('');
      expect(metric.samples.length).toBeGreaterThan(0);
      for (const label of labels ?? []) expect(metric.samples[0]?.labels).toHaveProperty(label);
      if (trend === 'increasing') expect(total(metric, name)).toBeGreaterThan(total(getMetric(name, before), name));
    },
  );
});

describe('a member’s metrics', () => {
  it('the counters match the calls, messages and syncs', () => {
    const putLabels = { grpc_service: 'etcdserverpb.KV', grpc_method: 'Put', grpc_type: 'unary' };
    const countPuts = (metrics: ReadonlyMap<string, Metric>): number =>
      getMetric('grpc_server_handled_total', metrics)
        .samples.filter(({ labels }) => labels['grpc_method'] === 'Put' && labels['grpc_code'] === 'OK')
        .reduce((sum, { value }) => sum + value, 0);
    expect(countPuts(after) - countPuts(before)).toBe(PUT_COUNT);
    expect(sumSamples('grpc_server_started_total', putLabels)).toBe(countPuts(after));
    expect(sumSamples('grpc_server_msg_received_total', putLabels)).toBe(countPuts(after));
    expect(
      sumSamples('etcd_mvcc_put_total') - total(getMetric('etcd_mvcc_put_total', before), 'etcd_mvcc_put_total'),
    ).toBe(PUT_COUNT);
    // Each put waited for the previous one, so each had its own sync.
    const fsyncMetric = 'etcd_disk_wal_fsync_duration_seconds';
    expect(
      total(getMetric(fsyncMetric), fsyncMetric) - total(getMetric(fsyncMetric, before), fsyncMetric),
    ).toBeGreaterThanOrEqual(PUT_COUNT);
    expect(sumSamples('etcd_network_client_grpc_received_bytes_total')).toBeGreaterThan(PUT_COUNT * 2_000);
    expect(sumSamples('polder_store_file_used_bytes')).toBeLessThanOrEqual(sumSamples('polder_store_file_bytes') ?? 0);
    expect(sumSamples('etcd_server_proposals_pending')).toBe(0);
    for (const { name, value } of getMetric('etcd_network_peer_round_trip_time_seconds').samples) {
      if (name.endsWith('_count')) expect(value).toBeGreaterThan(0);
    }
  });

  it('histograms have etcd’s bounds, and their buckets add up to the count', () => {
    const bounds = (name: string): string[] => [
      ...new Set(
        getMetric(name)
          .samples.filter((each) => each.name.endsWith('_bucket'))
          .map(({ labels }) => labels['le'] ?? ''),
      ),
    ];
    expect(bounds('etcd_disk_wal_fsync_duration_seconds').slice(0, 4)).toEqual(['0.001', '0.002', '0.004', '0.008']);
    expect(bounds('etcd_disk_wal_fsync_duration_seconds').slice(-2)).toEqual(['8.192', '+Inf']);
    expect(bounds('etcd_network_peer_round_trip_time_seconds').slice(0, 2)).toEqual(['0.0001', '0.0002']);
    expect(bounds('etcd_network_peer_round_trip_time_seconds').slice(-2)).toEqual(['3.2768', '+Inf']);
    expect(bounds('grpc_server_handling_seconds')).toHaveLength(12);
    const fsync = getMetric('etcd_disk_wal_fsync_duration_seconds').samples;
    const counts = fsync.filter(({ name }) => name.endsWith('_bucket')).map(({ value }) => value);
    expect(counts).toEqual([...counts].sort((a, b) => a - b));
    expect(counts.at(-1)).toBe(fsync.find(({ name }) => name.endsWith('_count'))?.value);
  });

  it('the metrics agree with the status page', () => {
    expect(sumSamples('etcd_server_proposals_committed_total')).toBe(status['commit']);
    expect(sumSamples('etcd_server_proposals_applied_total')).toBe(status['applied']);
    expect(sumSamples('polder_raft_last_index')).toBe(status['lastIndex']);
    expect(sumSamples('polder_raft_term')).toBe(status['term']);
    expect(sumSamples('etcd_debugging_mvcc_keys_total')).toBe(status['keys']);
    expect(sumSamples('etcd_debugging_mvcc_current_revision')).toBe(status['revision']);
    expect(sumSamples('etcd_server_quota_backend_bytes')).toBe(2 * 1024 ** 3);
    expect(sumSamples('polder_data_bytes')).toBeGreaterThan(PUT_COUNT * 2_000);
    // etcd's alerts compare the next two metrics with the quota and with each other.
    expect(sumSamples('etcd_mvcc_db_total_size_in_bytes')).toBe(sumSamples('polder_data_bytes'));
    expect(sumSamples('etcd_mvcc_db_total_size_in_use_in_bytes')).toBe(sumSamples('polder_data_bytes'));
    expect(sumSamples('etcd_server_is_leader')).toBe(1);
  });

  it('an unknown gRPC method name never appears in the metrics', async () => {
    const client = await Client.connect(leader);
    await expect(client.call('made.Up/Name', RangeRequest)).rejects.toThrow();
    await client.close();
    const text = await (await fetch(`${leader.clientUrl}/metrics`)).text();
    expect(text).not.toContain('made.Up');
    expect(text).toContain('\npolder_grpc_unknown_calls_total 1\n');
  });
});
