/** Generates docs/reference/etcd.md from test/etcd/notes.ts. To update the page, run `npm run commands`. */
import { startMember } from '@polder/server';
import { formatTable } from '@polder/test-support/markdown';
import { expect, test } from 'vitest';
import { FIELDS, FLAGS, type Note, RPCS } from '../etcd/notes.ts';
import { EXPECTED_FAILURES } from '../etcd/results.ts';

/** Returns a Markdown table of the notes that describe a difference from etcd. */
function formatDifferences(columnHeader: string, notes: readonly Note[], prefix = ''): string {
  const rows = notes
    .filter(([, verdict, note]) => verdict === 'different' || verdict === 'absent' || note !== undefined)
    .map(([names, verdict, note = '']) => [
      names.replace(/\S+/g, `\`${prefix}$&\``).replaceAll(' ', ', '),
      verdict === 'absent' ? `Absent. ${note}`.trim() : note,
    ]);
  return formatTable([columnHeader, 'in Polder'], rows);
}

async function fetchReportedVersion(): Promise<string> {
  await using member = await startMember({ name: 'm1', members: [{ name: 'm1', id: 1, clientPort: 0 }] });
  const response = await fetch(`${member.clientUrl}/version`);
  return ((await response.json()) as { etcdserver: string }).etcdserver;
}

test('docs/reference/etcd.md is up to date (if not, run: npm run commands)', async () => {
  const page = `# Polder and etcd

Polder serves the v3 API of etcd 3.4 to 3.6, but not v2, and reports the version ${await fetchReportedVersion()} to clients. This page lists only what differs.
\`npm run commands\` generates it.

## What matters most

- **No production use of Polder is known.** etcd has years of it.
- **Polder and etcd share neither clusters nor files.** Polder cannot join an etcd cluster or open its files. [Copy the data](../guides/migrating.md) instead.
- **The flags that form a cluster have [other names](#flags).**
- **[The first start](../concepts/consensus.md#the-first-start) needs every member.**
- **A lost majority needs a [backup](../operations/backup.md#restore).** There is no \`--force-new-cluster\`.
- **The quota counts the data, not the file.** It needs no defragmenting, and \`NOSPACE\` clears automatically.

## Programs

Kubernetes and etcd's tests ran against 0.10.0. The other programs ran against 0.1.0, and gave the same results on etcd 3.4.23, with one exception: Polder hides the keys of a lease from
users who may not read them, as etcd does since 3.4.26.

| program | what it did |
|---|---|
| \`kube-apiserver\` 1.34.3 | Wrote, listed and watched objects for three minutes, while the leader was killed every ten seconds. None of 6,483 acknowledged writes was lost, or missed by the watch |
| \`kube-controller-manager\` 1.34.3 | Created pods, deleted a namespace |
| Patroni 3.0.2 | Switched over, and kept its leader while members were killed |
| Go: \`clientv3\` 3.4 with \`concurrency\`, \`leasing\`, \`mirror\`, \`namespace\`, \`ordering\` | Locks, elections, transactions, leases, watches, users |
| Python: \`etcd3\` 0.12, \`etcd3gw\` 2.0 | Keys, leases, locks, watches |

Of the 243 end-to-end tests of etcd 3.4.23, 179 pass. The others are [listed with their reasons](../../test/etcd/README.md).

## Calls

${formatDifferences('call or field', [...RPCS, ...FIELDS])}

## Flags

\`polder serve\` rejects unknown flags, and has [its own](configuration.md). etcd 3.5 puts \`experimental-\` before some of these names.

Environment variables begin with \`POLDER_\`, not \`ETCD_\`. A member refuses to start beside one of etcd's variables for TLS or logins, such as \`ETCD_CLIENT_CERT_AUTH\`, unless that variable is empty or false, or Polder's matching setting is given. It ignores etcd's other variables.

${formatDifferences('flag of etcd', FLAGS, '--')}
`;
  await expect(page).toMatchFileSnapshot('../../docs/reference/etcd.md');
});

test('test/etcd/README.md is up to date (if not, run: npm run commands)', async () => {
  const failures = EXPECTED_FAILURES.map(([tests, reason]) => [`\`${tests}\``, reason]);
  const page = `# etcd's own tests

\`node test/etcd/run.ts\` runs the end-to-end tests of etcd 3.4 against Polder. It needs Linux, root, and Debian's packages \`golang-go\`,
\`golang-etcd-server-dev\` and \`etcd-client\`. These tests do not pass:

${formatTable(['tests', 'reason'], failures)}

All others pass, if the machine is fast enough for their time limits. On a busy machine, \`CtlV3Lock\`, \`CtlV3Elect\`,
\`CtlV3AuthFromKeyPerm\` and \`CtlV3AuthCertCNWithWithConcurrentOperation\` may fail; the last two also failed with etcd.
The two upgrade tests need an older etcd and are skipped.

\`npm run commands\` generates this page from \`results.ts\`, and the [comparison with etcd](../../docs/reference/etcd.md) from \`notes.ts\`.
`;
  await expect(page).toMatchFileSnapshot('../etcd/README.md');
});
