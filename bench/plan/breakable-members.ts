/** Members that were started with `polder up --breakable`. They receive one request at a time, over HTTP. */
import { type ChildProcess, spawn } from 'node:child_process';
import { once } from 'node:events';
import { existsSync, mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { Agent, request } from 'node:http';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { fileURLToPath } from 'node:url';

const POLDER = fileURLToPath(new URL('../../packages/cli/bin/polder.js', import.meta.url));
const START_MS = 60_000;
const STOP_MS = 10_000;

interface Member {
  readonly name: string;
  readonly host: string;
  readonly port: number;
  /** Keeps one connection open. */
  readonly agent: Agent;
}

export interface Link {
  readonly peer: string;
  readonly mode: 'block' | 'delay';
  readonly delayMs?: number;
}

export interface Told {
  readonly status: number;
  readonly ms: number;
  readonly body: Readonly<Record<string, unknown>>;
}

export class BreakableMembers {
  readonly #members: ReadonlyMap<string, Member>;
  readonly #child: ChildProcess;
  readonly #root: string;

  private constructor(child: ChildProcess, root: string, members: readonly Member[]) {
    this.#child = child;
    this.#root = root;
    this.#members = new Map(members.map((member) => [member.name, member]));
  }

  /** Starts a cluster, and waits until every member serves strong requests. */
  static async start(count: number): Promise<BreakableMembers> {
    const root = mkdtempSync(join(tmpdir(), 'polder-bench-plan-'));
    const data = join(root, 'data');
    const args = [
      'up',
      '--base-port=0',
      '--members',
      String(count),
      '--breakable',
      '--data',
      data,
      '--log-level',
      'warn',
    ];
    // `polder up` notes the last cluster of a user. This cluster must not replace that note.
    const env = { ...process.env, XDG_STATE_HOME: root };
    const child = spawn(process.execPath, [POLDER, ...args], { stdio: 'ignore', env });
    process.once('exit', () => child.kill('SIGKILL'));
    const endMs = performance.now() + START_MS;
    const file = join(data, 'cluster.json');
    while (!existsSync(file)) await pause(endMs, child);
    const { members } = JSON.parse(readFileSync(file, 'utf8')) as {
      members: readonly { name: string; clientHost: string; clientPort: number }[];
    };
    const started = new BreakableMembers(
      child,
      root,
      members.map(({ name, clientHost, clientPort }) => ({
        name,
        host: clientHost,
        port: clientPort,
        agent: new Agent({ keepAlive: true, maxSockets: 1 }),
      })),
    );
    for (const name of started.names) while (!(await started.#serves(name))) await pause(endMs, child);
    return started;
  }

  get names(): readonly string[] {
    return [...this.#members.keys()];
  }

  /** Sends a request. The measured time includes the client's own work. */
  async ask(name: string, what: 'read' | 'write', fields: object): Promise<Told> {
    return this.#post(name, `/polder/registers/${what}`, fields);
  }

  /** Changes these links. Others stay as they are. */
  async setLinks(name: string, links: readonly Link[]): Promise<void> {
    const rules = links.map((link) => ({ ...link, direction: 'both' }));
    const { status, body } = await this.#post(name, '/polder/links', rules);
    if (status !== 200) throw new Error(`${name} refused its links: ${status} ${JSON.stringify(body)}`);
  }

  async stop(): Promise<void> {
    for (const { agent } of this.#members.values()) agent.destroy();
    if (this.#child.exitCode === null) {
      const ended = once(this.#child, 'exit');
      this.#child.kill('SIGTERM');
      await Promise.race([ended, sleep(STOP_MS, undefined, { ref: false })]);
      this.#child.kill('SIGKILL');
    }
    rmSync(this.#root, { recursive: true, force: true, maxRetries: 5 });
  }

  async #serves(name: string): Promise<boolean> {
    try {
      const { status } = await this.ask(name, 'write', { key: 'start', value: name, level: 'strong', timeoutMs: 500 });
      return status === 200;
    } catch {
      return false;
    }
  }

  async #post(name: string, path: string, body: object): Promise<Told> {
    const member = this.#members.get(name);
    if (member === undefined) throw new Error(`there is no member ${name}`);
    const bytes = Buffer.from(JSON.stringify(body));
    const startMs = performance.now();
    const answered = await new Promise<{ status: number; text: string }>((resolve, reject) => {
      const headers = { 'content-type': 'application/json', 'content-length': bytes.length };
      const { host, port, agent } = member;
      const asked = request({ host, port, agent, path, method: 'POST', headers }, (response) => {
        let text = '';
        response.setEncoding('utf8');
        response.on('data', (chunk: string) => {
          text += chunk;
        });
        response.once('end', () => resolve({ status: response.statusCode ?? 0, text }));
        response.once('error', reject);
      });
      asked.once('error', reject);
      asked.end(bytes);
    });
    const ms = performance.now() - startMs;
    return {
      status: answered.status,
      ms,
      body: answered.text === '' ? {} : (JSON.parse(answered.text) as Told['body']),
    };
  }
}

async function pause(endMs: number, child: ChildProcess): Promise<void> {
  if (child.exitCode !== null || performance.now() > endMs) throw new Error('the members did not start');
  await sleep(100);
}
