/** Follows docs/operations/deployment.md on three simulated hosts. Needs Linux, root, and Debian's iproute2 and etcd-client. */
import { execFileSync, spawnSync } from 'node:child_process';
import { fileURLToPath } from 'node:url';
import { temporaryDirectory } from '@polder/test-support/directories';
import { expect, test } from 'vitest';

const UNSHARE_FLAGS = ['--net', '--mount', '--pid', '--fork', '--kill-child', '--mount-proc'];
const canRun =
  spawnSync('unshare', [...UNSHARE_FLAGS, 'ip', 'link']).status === 0 && spawnSync('etcdctl', ['version']).status === 0;
if (!canRun)
  console.warn(
    'SKIPPED: docs/operations/deployment.md is tested only on Linux, as root, with iproute2 and etcd-client',
  );

function run(target: 'hosts' | 'containers'): string {
  const scratch = temporaryDirectory();
  const fixture = fileURLToPath(new URL('deploy-hosts.fixture.ts', import.meta.url));
  const command = [...UNSHARE_FLAGS, process.execPath, fixture, scratch, target];
  return execFileSync('unshare', command, { encoding: 'utf8', timeout: 600_000, killSignal: 'SIGKILL' });
}

test.runIf(canRun)(
  'the commands in docs/operations/deployment.md set up a cluster with TLS, a user and a backup',
  () => {
    expect(run('hosts')).toMatch(/Authentication Enabled[^]*valid\n[^]*world\n[^]*all steps passed/);
  },
);

test.runIf(canRun)('members in containers find each other despite delayed DNS and an address change', () => {
  expect(run('containers')).toMatch(/remote_clients failed[^]*until logins are enabled[^]*refused[^]*all steps passed/);
});
