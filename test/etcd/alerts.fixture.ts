/**
 * Runs three members and a Prometheus server that evaluates etcd's alerts and dashboard queries. For each situation,
 * prints one JSON line with the active alerts. `test/system/etcd-alerts.long.test.ts` starts this script in its own network
 * namespace.
 */
import { type ChildProcess, execFileSync, spawn } from 'node:child_process';
import { once } from 'node:events';
import { readFileSync, watch, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { fileURLToPath } from 'node:url';

const [scratchDir = '', etcdDocsDir = ''] = process.argv.slice(2);
const POLDER = fileURLToPath(new URL('../../packages/cli/bin/polder.js', import.meta.url));
const PROMETHEUS = 'http://127.0.0.1:9090';
const QUOTA_BYTES = 8 * 1024 * 1024;
const MEMBER_IDS = [1, 2, 3];
const MEMBER_LIST = MEMBER_IDS.map((n) => `m${n}=${n}@127.0.0.1:${2380 + 10 * n}/127.0.0.1:${2379 + 10 * n}`).join(',');
const getClientUrl = (n: number): string => `http://127.0.0.1:${2379 + 10 * n}`;

/**
 * Our own versions of alert rules that ship only with etcd releases after 3.4. etcd 3.4 does have a rule like
 * `leaderChanges`, but that rule fires only above three changes per second.
 */
const NEWER_ETCD_ALERTS = {
  quotaLow: 'etcd_mvcc_db_total_size_in_bytes / etcd_server_quota_backend_bytes > 0.95',
  fragmented: 'etcd_mvcc_db_total_size_in_use_in_bytes / etcd_mvcc_db_total_size_in_bytes < 0.5',
  leaderChanges: 'increase(etcd_server_leader_changes_seen_total[15m]) >= 4',
};

interface Rule {
  readonly name: string;
  readonly state: string;
}

async function queryPrometheus<Data>(path: string): Promise<Data> {
  const response = (await (await fetch(`${PROMETHEUS}/api/v1/${path}`)).json()) as { data: Data };
  return response.data;
}

/** Returns the names of the alerts that are pending or firing. */
async function getActiveAlerts(): Promise<string[]> {
  const { groups } = await queryPrometheus<{ groups: { rules: Rule[] }[] }>('rules');
  const rules = groups.flatMap((group) => group.rules).filter(({ state }) => state !== 'inactive');
  return [...new Set(rules.map(({ name }) => name))].toSorted();
}

async function callEtcdApi(memberId: number, path: string, body: object): Promise<Record<string, unknown>> {
  const request = { method: 'POST', body: JSON.stringify(body), signal: AbortSignal.timeout(10_000) };
  return (await (await fetch(`${getClientUrl(memberId)}/v3/${path}`, request)).json()) as Record<string, unknown>;
}

const put = (n: number, key: string, bytes: number) =>
  callEtcdApi(n, 'kv/put', { key: btoa(key), value: Buffer.alloc(bytes, 'x').toString('base64') });

/** Repeats `action` until the alert reaches the expected state, and then prints all active alerts. */
async function repeatUntilAlert(
  situation: string,
  alert: string,
  shouldBeActive: boolean,
  action: () => Promise<unknown>,
): Promise<void> {
  for (;;) {
    await action();
    const alerts = await getActiveAlerts();
    if (alerts.includes(alert) === shouldBeActive) return console.log(JSON.stringify({ situation, alerts }));
    await sleep(200);
  }
}

function spawnMember(memberId: number): ChildProcess {
  const flags = [
    '--data',
    join(scratchDir, `m${memberId}`),
    '--members',
    MEMBER_LIST,
    '--quota-bytes',
    String(QUOTA_BYTES),
    '--auto-compaction-retention',
    '0',
  ];
  const args = [POLDER, 'serve', '--name', `m${memberId}`, ...flags, '--log-level', 'error'];
  return spawn(process.execPath, args, { stdio: ['ignore', 'ignore', 'inherit'] });
}

function writePrometheusConfig(): void {
  const groups = execFileSync('jsonnet', ['-e', '(import "etcd-mixin/mixin.libsonnet").prometheusAlerts'], {
    cwd: etcdDocsDir,
  });
  writeFileSync(join(scratchDir, 'alerts.json'), groups);
  const rules = Object.entries(NEWER_ETCD_ALERTS).map(([alert, expr]) => ({ alert, expr, for: '10m' }));
  writeFileSync(join(scratchDir, 'later.json'), JSON.stringify({ groups: [{ name: 'later', rules }] }));
  const config = {
    global: { scrape_interval: '1s', evaluation_interval: '1s' },
    rule_files: ['alerts.json', 'later.json'],
    scrape_configs: [
      { job_name: 'etcd', static_configs: [{ targets: MEMBER_IDS.map((n) => new URL(getClientUrl(n)).host) }] },
    ],
  };
  writeFileSync(join(scratchDir, 'prometheus.json'), JSON.stringify(config));
}

/** Returns a dashboard's queries, with `$cluster` replaced by the name of the scrape job. */
function collectQueries(node: unknown): string[] {
  if (typeof node !== 'object' || node === null) return [];
  const ownQueries = 'expr' in node && typeof node.expr === 'string' ? [node.expr.replaceAll('$cluster', 'etcd')] : [];
  return [...ownQueries, ...Object.values(node).flatMap(collectQueries)];
}

async function reportEmptyDashboardQueries(): Promise<void> {
  const queries = collectQueries(JSON.parse(readFileSync(join(etcdDocsDir, 'op-guide/grafana.json'), 'utf8')));
  const results = await Promise.all(
    queries.map(async (query) => ({
      query,
      resultCount: (await queryPrometheus<{ result: unknown[] }>(`query?query=${encodeURIComponent(query)}`)).result
        .length,
    })),
  );
  const empty = results.filter(({ resultCount }) => resultCount === 0).map(({ query }) => query);
  console.log(JSON.stringify({ situation: 'dashboard', queries: queries.length, empty }));
}

writePrometheusConfig();
const members = new Map(MEMBER_IDS.map((n) => [n, spawnMember(n)]));
const prometheusFlags = [
  '--storage.tsdb.path',
  join(scratchDir, 'prometheus'),
  '--web.listen-address',
  '127.0.0.1:9090',
];
const prometheus = spawn('prometheus', ['--config.file', join(scratchDir, 'prometheus.json'), ...prometheusFlags], {
  stdio: 'ignore',
});
while (
  !(
    await Promise.all([`${PROMETHEUS}/-/ready`, ...MEMBER_IDS.map((n) => `${getClientUrl(n)}/readyz`)].map(isReady))
  ).every(Boolean)
)
  await sleep(200);

async function isReady(url: string): Promise<boolean> {
  return (await fetch(url).catch(() => null))?.ok === true;
}

// Write to the healthy cluster for long enough that Prometheus can compute rates.
for (let i = 0; i < 200; i++) {
  await put((i % 3) + 1, `key ${i}`, 100);
  await sleep(50);
}
console.log(JSON.stringify({ situation: 'healthy', alerts: await getActiveAlerts() }));
await reportEmptyDashboardQueries();

await repeatUntilAlert('quota', 'quotaLow', true, () => put(1, 'big', 256 * 1024));
const { header } = (await callEtcdApi(1, 'kv/range', { key: btoa('big') })) as { header: { revision: string } };
await callEtcdApi(1, 'kv/compaction', { revision: header.revision, physical: true });
await repeatUntilAlert('compacted', 'quotaLow', false, () => put(1, 'small', 10));

const slowMember = members.get(2);
await repeatUntilAlert('slow commits', 'etcdHighCommitDurations', true, async () => {
  // Pause the member in the middle of a commit. A write to the store's file shows that a commit has begun.
  const watcher = watch(join(scratchDir, 'm2'), (_, file) => {
    if (file?.startsWith('store-') !== true) return;
    slowMember?.kill('SIGSTOP');
    watcher.close();
  });
  await Promise.all([once(watcher, 'close'), put(1, 'small', 10)]);
  await sleep(600);
  slowMember?.kill('SIGCONT');
});

await repeatUntilAlert('leader changes', 'leaderChanges', true, async () => {
  const { leader } = await callEtcdApi(1, 'maintenance/status', {});
  const { members: memberList } = (await callEtcdApi(1, 'cluster/member/list', {})) as {
    members: { ID: string; name: string }[];
  };
  const leaderMember = memberList.find(({ ID }) => ID === leader);
  const transferee = memberList.find(({ ID }) => ID !== leader);
  if (leaderMember !== undefined)
    await callEtcdApi(Number(leaderMember.name.slice(1)), 'maintenance/transfer-leadership', {
      targetID: transferee?.ID,
    });
});

members.get(3)?.kill('SIGKILL');
await repeatUntilAlert('one member down', 'etcdMembersDown', true, async () => undefined);
members.get(2)?.kill('SIGKILL');
await repeatUntilAlert('two members down', 'etcdNoLeader', true, async () => undefined);

for (const child of [...members.values(), prometheus]) {
  child.kill('SIGKILL');
  if (child.exitCode === null && child.signalCode === null) await once(child, 'exit');
}
