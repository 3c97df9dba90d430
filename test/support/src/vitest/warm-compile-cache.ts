/**
 * Runs once before all tests. Each SQLite migration starts a child process, which is killed before Node can write its
 * compile cache, and so would strip types every time. Without a job, the same program exits normally.
 */
import { spawnSync } from 'node:child_process';
import { join } from 'node:path';
import { root } from '../tree.ts';

export function setup(): void {
  const main = join(root, 'packages/server/src/sqlite/subprocess/main.ts');
  spawnSync(process.execPath, [main, String(process.pid)], { stdio: 'ignore', timeout: 10_000 });
}
