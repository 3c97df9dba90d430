/** Runs a real etcd for comparisons, if it is installed. */
import { type ChildProcess, spawn } from 'node:child_process';
import { mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { freePort } from '@polder/test-support/ports';

/** Prints a warning if etcd is not installed. */
export async function hasEtcd(): Promise<boolean> {
  const version = await firstLine('etcd', ['--version']);
  if (version === null) {
    console.warn('SKIPPED: no etcd on PATH (Debian: etcd-server); what it answers was not asked again');
  }
  return version !== null;
}

/** Starts an empty etcd and removes it when `ask` is done. */
export async function askEtcd<Answer>(ask: (address: string) => Promise<Answer>): Promise<Answer> {
  const directory = await mkdtemp(join(tmpdir(), 'polder-etcd-'));
  const [clients, peers] = [`http://127.0.0.1:${await freePort()}`, `http://127.0.0.1:${await freePort()}`];
  const etcd = spawn('etcd', [
    `--data-dir=${directory}`,
    `--listen-client-urls=${clients}`,
    `--advertise-client-urls=${clients}`,
    `--listen-peer-urls=${peers}`,
    `--initial-advertise-peer-urls=${peers}`,
    `--initial-cluster=default=${peers}`,
  ]);
  const ended = new Promise((resolve) => etcd.once('exit', resolve));
  try {
    while (
      !(await fetch(`${clients}/health`).then(
        ({ ok }) => ok,
        () => false,
      ))
    );
    return await ask(new URL(clients).host);
  } finally {
    etcd.kill();
    await ended;
    await rm(directory, { recursive: true, force: true });
  }
}

function firstLine(command: string, args: readonly string[]): Promise<string | null> {
  return new Promise((resolve) => {
    const child: ChildProcess = spawn(command, args, { stdio: ['ignore', 'pipe', 'ignore'] });
    child.once('error', () => resolve(null));
    child.stdout?.once('data', (chunk: Buffer) => resolve(chunk.toString()));
  });
}
