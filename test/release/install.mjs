// Installs packages from npm. The release tests use it to install Polder the way users do.
import { spawnSync } from 'node:child_process';

/** Exit code of a script that could not install its packages because npm's registry did not answer. */
export const EXIT_NO_REGISTRY = 75;

const NETWORK_ERROR_PATTERN = /ENOTFOUND|EAI_AGAIN|ECONNREFUSED|ECONNRESET|ETIMEDOUT|ERR_SOCKET_TIMEOUT|code E50[234]/;
const TIMEOUT_MS = 180_000;

export function install(folder, ...packages) {
  const options = [
    '--loglevel=error',
    '--prefer-offline',
    '--no-fund',
    '--no-audit',
    '--fetch-retries=1',
    '--fetch-retry-mintimeout=1000',
    '--fetch-timeout=60000',
  ];
  const { status, error, stderr } = spawnSync('npm', ['install', ...options, ...packages], {
    cwd: folder,
    encoding: 'utf8',
    timeout: TIMEOUT_MS,
    killSignal: 'SIGKILL',
  });
  if (status === 0) return;
  const hasTimedOut = error?.code === 'ETIMEDOUT';
  if (!hasTimedOut && !NETWORK_ERROR_PATTERN.test(stderr))
    throw new Error(`npm install failed: ${error?.message ?? stderr}`);
  console.error(hasTimedOut ? `npm did not install ${packages.join(' ')} within ${TIMEOUT_MS / 1_000} s` : stderr);
  process.exit(EXIT_NO_REGISTRY);
}
