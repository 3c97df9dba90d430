/**
 * Runs etcd's own end-to-end tests against Polder and prints the result of each. Exit code 1 means that there was a failure
 * that test/etcd/results.ts does not list:
 *
 *     node test/etcd/run.ts [REGULAR EXPRESSION]
 *
 * Needs Linux, root, iproute2, and Debian's packages golang-go, golang-etcd-server-dev and etcd-client. The tests use
 * fixed ports, so each runs in its own network namespace.
 */
import { execFileSync, spawn } from 'node:child_process';
import { existsSync, mkdirSync, symlinkSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { temporaryDirectory } from '@polder/test-support/directories';
import { EXPECTED_FAILURES } from './results.ts';

const ETCD_SOURCE_DIR = '/usr/share/gocode/src/go.etcd.io/etcd';
const TEST_TIMEOUT_SECONDS = 180;
const CONCURRENCY = 2;

const scratchDir = temporaryDirectory();
const testBinary = process.env['ETCD_TESTS'] ?? join(scratchDir, 'e2e.test');

/** Compiles the tests and creates the directory layout that they expect. */
function prepare(): void {
  if (!existsSync(testBinary)) {
    const env = { ...process.env, GO111MODULE: 'off', GOPATH: '/usr/share/gocode', GOCACHE: join(scratchDir, 'cache') };
    execFileSync('go', ['test', '-c', '-o', testBinary, '.'], {
      cwd: join(ETCD_SOURCE_DIR, 'tests/e2e'),
      env,
      stdio: 'inherit',
    });
  }
  mkdirSync(join(scratchDir, 'bin'));
  mkdirSync(join(scratchDir, 'tests/e2e'), { recursive: true });
  symlinkSync(join(ETCD_SOURCE_DIR, 'integration'), join(scratchDir, 'integration'));
  symlinkSync('/usr/bin/etcdctl', join(scratchDir, 'bin/etcdctl'));
  const wrapper = fileURLToPath(new URL('etcd.fixture.ts', import.meta.url));
  writeFileSync(join(scratchDir, 'bin/etcd'), `#!/bin/sh\nexec '${process.execPath}' '${wrapper}' "$@"\n`, {
    mode: 0o755,
  });
}

/** Returns why Polder is expected to fail a test, or null if the test should pass. */
function expectedFailureReason(name: string): string | null {
  return EXPECTED_FAILURES.find(([tests]) => new RegExp(`^Test(${tests})$`).test(name))?.[1] ?? null;
}

interface Result {
  readonly outcome: string;
  readonly output: string;
}

function runTest(name: string): Promise<Result> {
  const certificates = join(scratchDir, 'integration/fixtures');
  const unshareArgs = ['--net', '--pid', '--fork', '--kill-child', '--mount-proc', 'sh', '-c'];
  const testCommand = [
    testBinary,
    '-test.v',
    '-test.run',
    `^${name}$`,
    '-bin-dir',
    join(scratchDir, 'bin'),
    '-cert-dir',
    certificates,
  ];
  const child = spawn('unshare', [...unshareArgs, 'ip link set lo up; exec "$@"', 'sh', ...testCommand], {
    cwd: join(scratchDir, 'tests/e2e'),
    env: { ...process.env, ETCD_TEST_CERTIFICATES: certificates, TMPDIR: scratchDir },
    stdio: ['ignore', 'pipe', 'pipe'],
    timeout: TEST_TIMEOUT_SECONDS * 1_000,
    killSignal: 'SIGKILL',
  });
  let output = '';
  for (const stream of [child.stdout, child.stderr]) stream.on('data', (data: Buffer) => (output += data.toString()));
  return new Promise((resolve) => {
    child.on('close', (_, signal) => {
      const verdict = /^--- (PASS|FAIL|SKIP)/m.exec(output)?.[1]?.toLowerCase();
      resolve({ outcome: verdict ?? (signal === null ? 'fail' : 'timeout'), output });
    });
  });
}

prepare();
const pattern = new RegExp(process.argv[2] ?? '.');
const allTestNames = execFileSync(testBinary, ['-test.list', '.'], { encoding: 'utf8', cwd: scratchDir }).split('\n');
const names = allTestNames.filter((name) => name.startsWith('Test') && pattern.test(name));
const counts = new Map<string, number>();
const runWorker = async (): Promise<void> => {
  for (let name = names.shift(); name !== undefined; name = names.shift()) {
    const { outcome, output } = await runTest(name);
    counts.set(outcome, (counts.get(outcome) ?? 0) + 1);
    const reason = expectedFailureReason(name);
    const note =
      reason === null ? '' : outcome === 'pass' ? '\tpasses, but is listed as an expected failure' : `\t${reason}`;
    console.log(`${outcome}\t${name}${note}`);
    if (reason !== null || outcome === 'pass' || outcome === 'skip') continue;
    process.exitCode = 1;
    console.log(output.replace(/^/gm, '    ').trimEnd());
  }
};
await Promise.all(Array.from({ length: CONCURRENCY }, runWorker));
console.log([...counts].map(([outcome, count]) => `${count} ${outcome}`).join(', '));
