/** Starts the cluster and the shop's services on this machine, and stops them all at the end. */
import { type ChildProcess, execFile, fork, spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { text } from 'node:stream/consumers';
import { fileURLToPath } from 'node:url';
import { promisify } from 'node:util';

const POLDER = fileURLToPath(new URL('../../packages/cli/bin/polder.js', import.meta.url));

export class Processes implements AsyncDisposable {
  readonly #directory = mkdtempSync(join(tmpdir(), 'polder-shop-'));
  readonly #dataFlag = `--data=${join(this.#directory, 'data')}`;
  readonly spanFile = join(this.#directory, 'spans.jsonl');
  readonly #children: ChildProcess[] = [];
  readonly #env = {
    ...process.env,
    NODE_OPTIONS: `--import ${new URL('tracing.ts', import.meta.url).href}`,
    SPAN_FILE: this.spanFile,
    // This keeps the cluster from becoming the default for commands in other terminals.
    XDG_STATE_HOME: this.#directory,
  };
  #stopped: Promise<void> | undefined;

  constructor() {
    process.once('SIGINT', () => void this[Symbol.asyncDispose]().finally(() => process.exit(130)));
  }

  async startCluster(): Promise<void> {
    const args = [POLDER, 'up', '--members=1', '--base-port=0', '--no-lab', '--breakable', this.#dataFlag];
    const child = spawn(process.execPath, args, { env: this.#env });
    this.#children.push(child);
    const stderr = text(child.stderr);
    // `polder up` prints the addresses once a leader is elected, and nothing on stdout if it fails.
    const [output] = await Promise.race([once(child.stdout, 'data'), once(child.stdout, 'end')]);
    if (output === undefined) throw new Error(await stderr);
  }

  async polder(...args: readonly string[]): Promise<string> {
    return (await promisify(execFile)(process.execPath, [POLDER, ...args, this.#dataFlag])).stdout;
  }

  async listMembers(): Promise<{ name: string; role: string | null; clientUrl: string }[]> {
    // The command reports an unhealthy cluster by its exit code, and still prints the members.
    return JSON.parse(await this.polder('status', '--json').catch(({ stdout }) => stdout)).members;
  }

  async listAddresses(): Promise<string[]> {
    return (await this.listMembers()).map(({ clientUrl }) => clientUrl);
  }

  async startService(name: string, id: number, addresses?: string[]): Promise<{ process: ChildProcess; url: string }> {
    const args = [name, String(id), ...(addresses ?? (await this.listAddresses()))];
    const child = fork(new URL('service.ts', import.meta.url), args, { env: this.#env });
    this.#children.push(child);
    const [url] = await once(child, 'message', { signal: AbortSignal.timeout(60_000) });
    return { process: child, url };
  }

  [Symbol.asyncDispose](): Promise<void> {
    this.#stopped ??= this.#stop();
    return this.#stopped;
  }

  async #stop(): Promise<void> {
    // After Ctrl-C, the shop may start another process while this loop waits.
    for (let child = this.#children.pop(); child !== undefined; child = this.#children.pop())
      if (child.kill('SIGINT')) await once(child, 'exit');
    rmSync(this.#directory, { recursive: true, force: true });
  }
}
