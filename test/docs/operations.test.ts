/** Checks that the manual and the alert rules match the metrics that a real member serves. */

import { readFile } from 'node:fs/promises';
import { join } from 'node:path';
import { startMember } from '@polder/server';
import { TestAuthority } from '@polder/test-support/certificates';
import { temporaryDirectory } from '@polder/test-support/directories';
import { freePort } from '@polder/test-support/ports';
import { readRepoFile, root } from '@polder/test-support/tree';
import { beforeAll, describe, expect, test } from 'vitest';
import { parseAllDocuments } from 'yaml';

const METRIC_NAME = /\b(?:etcd|polder|grpc|process|os|nodejs)_[a-z_]+[a-z]\b/g;

let servedMetrics: Set<string>;

beforeAll(async () => {
  const directory = temporaryDirectory();
  const authority = await TestAuthority.create(directory);
  const crlFile = join(directory, 'ca.crl');
  await authority.revoke(crlFile, []);
  const [peerPort, clientPort] = [await freePort(), await freePort()];
  const self = { name: 'm1', id: 1, peerHost: '127.0.0.1', peerPort, clientHost: '127.0.0.1', clientPort };
  const member = await startMember({
    name: 'm1',
    cluster: 'test',
    members: [self],
    dataDirectory: join(directory, 'data'),
    // Some metrics are served only when TLS is configured.
    peerTls: { ...(await authority.issue('m1')), trustedCaFile: authority.caFile, crlFile },
    breakable: false,
    logLevel: 'silent',
  });
  const metrics = await (await fetch(`${member.clientUrl}/metrics`)).text();
  await member.close();
  servedMetrics = new Set([...metrics.matchAll(/^# TYPE (\S+)/gm)].map(([, name = '']) => name));
});

/** Returns the text under a level-2 heading. */
function readSection(heading: string): string {
  const pages = readRepoFile('docs/operations/monitoring.md') + readRepoFile('docs/reference/metrics.md');
  const [, rest = ''] = pages.split(`\n## ${heading}\n`);
  expect(rest).not.toBe('');
  return rest.split('\n## ')[0] ?? '';
}

/** Returns the metrics in the first column of the tables under a heading. */
function listDocumentedMetrics(heading: string): string[] {
  return (readSection(heading).match(/^\|[^|]+/gm) ?? []).flatMap((cell) => cell.match(/(?<=`)[a-z_]+(?=`)/g) ?? []);
}

describe('the manual', () => {
  test('lists exactly the metrics that a member serves', () => {
    expect(listDocumentedMetrics("Polder's metrics").toSorted()).toEqual([...servedMetrics].toSorted());
  });

  test('does not list a served metric as etcd-only', () => {
    expect(listDocumentedMetrics('Metrics that only etcd has').filter((name) => servedMetrics.has(name))).toEqual([]);
  });

  test('documents every alert rule', async () => {
    const rules = await readFile(join(root, 'examples/operations/alerts.yml'), 'utf8');
    const alerts = [...rules.matchAll(/- alert: (\w+)/g)].map(([, name = '']) => name);
    expect(alerts.length).toBeGreaterThan(0);
    const table = readSection('Alerts');
    expect(alerts.filter((alert) => !table.includes(`\`${alert}\``))).toEqual([]);
  });
});

describe('the alert rules', () => {
  test('use only metrics that a member serves', async () => {
    const rules = await readFile(join(root, 'examples/operations/alerts.yml'), 'utf8');
    const usedMetrics = new Set([...rules.matchAll(METRIC_NAME)].map(([name]) => name.replace(/_bucket$/, '')));
    expect(usedMetrics.size).toBeGreaterThan(8);
    expect([...usedMetrics].filter((name) => !servedMetrics.has(name))).toEqual([]);
  });
});

describe('the deployment files', () => {
  const rules = readRepoFile('examples/operations/alerts.yml');
  const objects = parseAllDocuments(readRepoFile('examples/deploy/kubernetes.yaml')).map((each) => each.toJS());
  const findSpec = (kind: string) => objects.find((each) => each.kind === kind).spec;
  const pod = findSpec('StatefulSet').template;

  test('open the peer port only to members', () => {
    const { podSelector, ingress } = findSpec('NetworkPolicy');
    const { containerPort } = pod.spec.containers[0].ports.find(({ name }) => name === 'peers');
    const admitting = ingress.filter(({ ports }) => ports?.some(({ port }) => port === containerPort) ?? true);
    expect(admitting.map(({ from }) => from)).toEqual([[{ podSelector }]]);
    expect(pod.metadata.labels).toMatchObject(podSelector.matchLabels);
  });

  test('warn before a certificate expires', () => {
    expect(rules).toMatch(/polder_certificate_expires_seconds\S* - time\(\) </);
  });

  test('label the pods with the job that the alerts select', () => {
    expect(new Set(rules.match(/(?<=job=")[^"]+/g))).toEqual(new Set([pod.metadata.labels.job]));
  });

  test('request processor time and memory', () => {
    expect(Object.keys(pod.spec.containers[0].resources.requests)).toEqual(['cpu', 'memory']);
  });

  test('limit the memory to what is requested', () => {
    const { requests, limits } = pod.spec.containers[0].resources;
    expect(limits).toEqual({ memory: requests.memory });
  });

  test('alert if the series of all members are absent', () => {
    expect(rules).toContain(`expr: absent(up{job="${pod.metadata.labels.job}"})`);
  });

  test('restart members after a reboot, and after any number of failures', () => {
    expect(readRepoFile('examples/deploy/compose.yaml')).toContain('restart: unless-stopped');
    expect(readRepoFile('docs/operations/deployment.md')).toContain('\nStartLimitIntervalSec=0\n');
  });
});
