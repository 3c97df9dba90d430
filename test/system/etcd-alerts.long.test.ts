/**
 * Evaluates etcd's alert rules and dashboard queries in a Prometheus server that scrapes three members. Needs Linux and
 * root. It also needs iproute2, jsonnet, prometheus and the `Documentation` folder of Debian's etcd source package, all
 * of which `.ci/install` provides.
 */
import { execFileSync, spawnSync } from 'node:child_process';
import { existsSync } from 'node:fs';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { temporaryDirectory } from '@polder/test-support/directories';
import { expect, test } from 'vitest';

const UNSHARE_FLAGS = ['--net', '--pid', '--fork', '--kill-child', '--mount-proc'];
const etcdDocsDir = fileURLToPath(new URL('../../.cache/etcd', import.meta.url));
const canRun =
  existsSync(join(etcdDocsDir, 'etcd-mixin/mixin.libsonnet')) &&
  spawnSync('unshare', [...UNSHARE_FLAGS, 'ip', 'link']).status === 0 &&
  ['jsonnet', 'prometheus'].every((program) => spawnSync(program, ['--version']).status === 0);
if (!canRun) console.warn('SKIPPED: etcd’s alerts run only on Linux, as root, after `bash .ci/install`');

/** These latency alerts may legitimately fire on a busy machine. */
const LATENCY_ALERTS = /Slow|Duration/;

test.runIf(canRun)('etcd’s alerts are quiet on a healthy cluster, fire on a fault, and resolve after it', () => {
  const scratch = temporaryDirectory();
  const fixture = fileURLToPath(new URL('../etcd/alerts.fixture.ts', import.meta.url));
  const withLoopback = ['sh', '-c', 'ip link set lo up; exec "$@"', 'sh'];
  const command = [...UNSHARE_FLAGS, ...withLoopback, process.execPath, fixture, scratch, etcdDocsDir];
  const output = execFileSync('unshare', command, { encoding: 'utf8', timeout: 540_000, killSignal: 'SIGKILL' });
  const lines = output
    .trim()
    .split('\n')
    .map((line) => JSON.parse(line));
  const getAlerts = (situation) => lines.find((line) => line.situation === situation)?.alerts;

  expect(getAlerts('healthy').filter((name) => !LATENCY_ALERTS.test(name))).toEqual([]);
  // Every dashboard query must return data, except the query for failed calls.
  const { queries, empty } = lines.find((line) => line.situation === 'dashboard');
  expect(queries).toBeGreaterThan(10);
  expect(empty.filter((query) => !query.includes('grpc_code!="OK"'))).toEqual([]);

  expect(getAlerts('quota')).toContain('quotaLow');
  expect(getAlerts('compacted')).not.toContain('quotaLow');
  expect(getAlerts('compacted')).not.toContain('fragmented');
  expect(getAlerts('slow commits')).toContain('etcdHighCommitDurations');
  expect(getAlerts('leader changes')).toContain('leaderChanges');
  expect(getAlerts('one member down')).toContain('etcdMembersDown');
  expect(getAlerts('two members down')).toEqual(expect.arrayContaining(['etcdInsufficientMembers', 'etcdNoLeader']));
});
