/** The cluster and the processes of the shop, all on this machine. */
import { type ChildProcess, execFile, fork, spawn } from 'node:child_process';
import { once } from 'node:events';
import { text } from 'node:stream/consumers';
import { fileURLToPath } from 'node:url';
import { promisify } from 'node:util';

const POLDER = fileURLToPath(new URL('../../packages/cli/bin/polder.js', import.meta.url));
const SERVICE = fileURLToPath(new URL('service.ts', import.meta.url));
const execFileAsync = promisify(execFile);

export class Cluster implements AsyncDisposable {
  readonly #directory: string;
  readonly #process: ChildProcess;
  readonly addresses: readonly string[];

  private constructor(directory: string, child: ChildProcess, addresses: readonly string[]) {
    this.#directory = directory;
    this.#process = child;
    this.addresses = addresses;
  }

  static async start(directory: string): Promise<Cluster> {
    const args = ['up', '--base-port=0', '--members', '3', '--breakable', '--data', directory];
    // A separate state directory keeps this cluster from becoming the default for commands in other terminals.
    const env = { ...globalThis.process.env, XDG_STATE_HOME: directory };
    const child = spawn(globalThis.process.execPath, [POLDER, ...args], { env, stdio: ['ignore', 'pipe', 'pipe'] });
    const stderrText = text(child.stderr);
    // `polder up` prints the addresses once a leader is elected, and nothing on stdout if it fails.
    const [addresses] = await Promise.race([once(child.stdout, 'data'), once(child.stdout, 'end')]);
    if (addresses === undefined) throw new Error(await stderrText);
    const members = await readStatus(directory);
    return new Cluster(
      directory,
      child,
      members.map(({ clientUrl }) => clientUrl),
    );
  }

  /** Kills the leader and returns its name. */
  async killLeader(): Promise<string> {
    const leader = (await readStatus(this.#directory)).find(({ role }) => role === 'leader');
    if (leader === undefined) throw new Error('The cluster has no leader.');
    await runPolder('fail', leader.name, '--data', this.#directory);
    return leader.name;
  }

  async recover(name: string): Promise<void> {
    await runPolder('recover', name, '--data', this.#directory);
  }

  async [Symbol.asyncDispose](): Promise<void> {
    if (this.#process.exitCode !== null) return;
    this.#process.kill('SIGINT');
    await once(this.#process, 'exit');
  }
}

interface MemberStatus {
  readonly name: string;
  readonly role: string | null;
  readonly clientUrl: string;
}

async function readStatus(directory: string): Promise<readonly MemberStatus[]> {
  return JSON.parse(await runPolder('status', '--json', '--data', directory)).members;
}

async function runPolder(...args: readonly string[]): Promise<string> {
  return (await execFileAsync(process.execPath, [POLDER, ...args])).stdout;
}

/** One process of the shop. */
export class Service implements AsyncDisposable {
  readonly #args: readonly string[];
  #process: ChildProcess;

  private constructor(args: readonly string[]) {
    this.#args = args;
    this.#process = fork(SERVICE, args);
  }

  static async start(name: string, id: string, addresses: readonly string[]): Promise<Service> {
    const service = new Service([name, id, ...addresses]);
    await once(service.#process, 'message');
    return service;
  }

  kill(): void {
    this.#process.kill('SIGKILL');
  }

  pause(): void {
    this.#process.kill('SIGSTOP');
  }

  resume(): void {
    this.#process.kill('SIGCONT');
  }

  async restart(): Promise<void> {
    this.#process = fork(SERVICE, this.#args);
    await once(this.#process, 'message');
  }

  async [Symbol.asyncDispose](): Promise<void> {
    if (this.#process.exitCode !== null || this.#process.signalCode !== null) return;
    this.kill();
    await once(this.#process, 'exit');
  }
}
