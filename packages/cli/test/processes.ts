import { type ChildProcessWithoutNullStreams, spawn } from 'node:child_process';
import { once } from 'node:events';
import { fileURLToPath } from 'node:url';
import { expect, onTestFinished } from 'vitest';

const POLDER = fileURLToPath(new URL('../bin/polder.js', import.meta.url));

/** A child process of one test, with its captured output. */
export class TestProcess {
  stdout = '';
  stderr = '';
  readonly child: ChildProcessWithoutNullStreams;
  /**
   * Resolves with the exit code, once the process and all descendants that inherited its stdout or stderr have exited.
   */
  readonly closed: Promise<number | null>;

  constructor(file: string, args: readonly string[], env: NodeJS.ProcessEnv = {}) {
    this.child = spawn(file, args, { env: { ...process.env, ETCDCTL_API: '3', ...env } });
    this.child.stdout.on('data', (chunk) => {
      this.stdout += chunk;
    });
    this.child.stderr.on('data', (chunk) => {
      this.stderr += chunk;
    });
    this.closed = once(this.child, 'close').then(([code]) => code);
    onTestFinished(async () => void (await this.stop('SIGTERM')));
  }

  async waitForOutput(text: string | RegExp): Promise<void> {
    await expect.poll(() => this.stdout).toMatch(text);
  }

  stop(signal: NodeJS.Signals): Promise<number | null> {
    this.child.kill(signal);
    return this.closed;
  }
}

/** Starts the compiled `polder` CLI. */
export function startPolder(args: readonly string[], env?: NodeJS.ProcessEnv): TestProcess {
  return new TestProcess(process.execPath, [POLDER, ...args], env);
}
