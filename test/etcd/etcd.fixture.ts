/**
 * Stands in for the `etcd` binary in etcd's own tests. It translates the arguments and runs `polder serve` in this same
 * process, because the tests kill the process that they started. Unsupported flags are passed through, so that Polder
 * itself rejects them.
 */
import { setTimeout as sleep } from 'node:timers/promises';

/**
 * Flags that are dropped. Each one either asks for what Polder does by default, or concerns only etcd's own files.
 * docs/reference/etcd.md lists them.
 */
const IGNORED_FLAGS = new Set([
  '--enable-v2',
  '--experimental-initial-corrupt-check',
  '--initial-cluster-token',
  '--snapshot-count',
  '--strict-reconfig-check',
]);
/**
 * The tests give each member five consecutive ports, starting with the client port and the peer port. The port at
 * offset 3 is unused, so it can serve health checks.
 */
const HEALTH_PORT_OFFSET = 3;

const flags = new Map<string, string>();
const remainingArgs = process.argv.slice(2);
while (remainingArgs.length > 0) {
  const [flag = '', inlineValue] = (remainingArgs.shift() ?? '').split(/=(.*)/s);
  const isSwitch = remainingArgs.length === 0 || remainingArgs[0]?.startsWith('--') === true;
  flags.set(flag, inlineValue ?? (isSwitch ? '' : (remainingArgs.shift() ?? '')));
}

function takeFlag(flag: string): string | undefined {
  const value = flags.get(flag);
  flags.delete(flag);
  return value;
}

const name = takeFlag('--name') ?? 'default';
const [clientUrl = 'http://localhost:2379'] = (takeFlag('--advertise-client-urls') ?? '').split(',').filter(Boolean);
const healthUrl = `http://127.0.0.1:${Number(new URL(clientUrl).port) + HEALTH_PORT_OFFSET}`;
const isJoining = takeFlag('--initial-cluster-state') === 'existing';
const members = (takeFlag('--initial-cluster') ?? `${name}=http://localhost:2380`).split(',').map((each, index) => {
  const [, member = '', host = '', port = ''] = /^([^=]+)=\w+:\/\/([^:/]+):(\d+)$/.exec(each) ?? [];
  return `${member}=${index + 1}@${host}:${port}/${host}:${Number(port) - 1}`;
});

const polderArgs = ['serve', '--name', name, '--members', members.join(',')];
polderArgs.push('--data', takeFlag('--data-dir') ?? `${name}.etcd`);
polderArgs.push('--listen-metrics-urls', [healthUrl, takeFlag('--listen-metrics-urls')].filter(Boolean).join(','));
if (isJoining) polderArgs.push('--join');
const quota = takeFlag('--quota-backend-bytes');
// Like etcd, a member with a small quota keeps all history.
if (quota !== undefined) polderArgs.push('--quota-bytes', quota, '--auto-compaction-retention', '0');
// In Polder, setting a trusted CA is enough to require client certificates. etcd 3.4 requires them only with
// --client-cert-auth.
if (!flags.has('--client-cert-auth')) takeFlag('--trusted-ca-file');
takeFlag('--initial-advertise-peer-urls');
// Polder does not support unverified auto-TLS certificates, so use the certificates that ship with the tests.
const certificates = process.env['ETCD_TEST_CERTIFICATES'] ?? '';
for (const prefix of ['', 'peer-']) {
  if (takeFlag(`--${prefix}auto-tls`) === undefined) continue;
  flags.set(`--${prefix}cert-file`, `${certificates}/server.crt`);
  flags.set(`--${prefix}key-file`, `${certificates}/server.key.insecure`);
  if (prefix === 'peer-') flags.set('--peer-trusted-ca-file', `${certificates}/ca.crt`);
}
for (const [flag, value] of flags) {
  if (IGNORED_FLAGS.has(flag)) continue;
  polderArgs.push(...(value === '' ? [flag] : [flag, value]));
}

process.argv.splice(2, process.argv.length, ...polderArgs);
// When its member is removed from the cluster, `polder serve` exits with code 4, whereas etcd exits with 0.
process.on('exit', (code) => {
  if (code === 4) process.exitCode = 0;
});
void announceWhenReady();
await import('../../packages/cli/bin/polder.js');

/** Prints the two lines that etcd's tests wait for, once the member is ready. */
async function announceWhenReady(): Promise<void> {
  for (;;) {
    const response = await fetch(`${healthUrl}/readyz`).catch(() => null);
    if (response?.ok === true) break;
    await sleep(50);
  }
  process.stdout.write('published\nenabled capabilities for version\n');
}
