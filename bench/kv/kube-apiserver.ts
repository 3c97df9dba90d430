/** Runs the `kube-apiserver` from PATH on loopback, backed by the given cluster. */
import { type ChildProcess, spawn, spawnSync } from 'node:child_process';
import { generateKeyPairSync, randomUUID } from 'node:crypto';
import { once } from 'node:events';
import { existsSync, readFileSync, writeFileSync } from 'node:fs';
import { Agent, request } from 'node:https';
import { join } from 'node:path';
import { temporaryDirectory } from '@polder/test-support/directories';
import { freePort } from '@polder/test-support/ports';
import { waitFor } from '@polder/test-support/waiting';
import type { Cluster } from './cluster.ts';
import { track, untrack } from './tracked-resources.ts';

const HOST = '127.0.0.1';
const START_TIMEOUT_MS = 180_000;
const REQUEST_TIMEOUT_MS = 60_000;
const CONCURRENCY = 16;
const OBJECT_BYTES = 1_000;

export function hasKubeApiServer(): boolean {
  return spawnSync('kube-apiserver', ['--version']).status === 0;
}

export class KubeApiServer {
  readonly #directory = temporaryDirectory();
  readonly #token = randomUUID();
  readonly #agent = new Agent({ keepAlive: true });
  readonly #cleanupHandle = { stop: () => this.stop() };
  readonly #port: number;
  readonly #child: ChildProcess;
  readonly #exited: Promise<unknown>;
  #ca: Buffer | undefined;
  #createdCount = 0;

  private constructor({ members }: Cluster, port: number) {
    this.#port = port;
    const [keyFile, tokenFile] = [join(this.#directory, 'account.key'), join(this.#directory, 'tokens.csv')];
    const { privateKey } = generateKeyPairSync('rsa', { modulusLength: 2_048 });
    writeFileSync(keyFile, privateKey.export({ type: 'pkcs1', format: 'pem' }));
    writeFileSync(tokenFile, `${this.#token},bench,bench,system:masters\n`);
    const flags = [
      `--etcd-servers=${members.map(({ clientUrl }) => clientUrl).join(',')}`,
      `--bind-address=${HOST}`,
      `--advertise-address=${HOST}`,
      `--secure-port=${port}`,
      '--endpoint-reconciler-type=none',
      '--service-cluster-ip-range=10.0.0.0/24',
      `--cert-dir=${this.#directory}`,
      `--token-auth-file=${tokenFile}`,
      '--service-account-issuer=bench',
      `--service-account-key-file=${keyFile}`,
      `--service-account-signing-key-file=${keyFile}`,
    ];
    this.#child = spawn('kube-apiserver', flags, { stdio: 'ignore' });
    this.#exited = once(this.#child, 'exit');
    track(this.#cleanupHandle);
  }

  static async start(cluster: Cluster): Promise<KubeApiServer> {
    const server = new KubeApiServer(cluster, await freePort());
    await waitFor('kube-apiserver to be ready', () => server.#isReady(), { pollMs: 250, timeoutMs: START_TIMEOUT_MS });
    return server;
  }

  /** Creates `count` ConfigMaps. Throws if any request is rejected. */
  async createObjects(count: number): Promise<void> {
    const end = this.#createdCount + count;
    const runCaller = async (): Promise<void> => {
      while (this.#createdCount < end) {
        const object = {
          metadata: { name: `object-${this.#createdCount++}` },
          data: { text: 'x'.repeat(OBJECT_BYTES) },
        };
        const status = await this.#request('/api/v1/namespaces/default/configmaps', JSON.stringify(object));
        if (status !== 201) throw new Error(`kube-apiserver rejected a create request with status ${status}`);
      }
    };
    await Promise.all(Array.from({ length: CONCURRENCY }, runCaller));
  }

  async stop(): Promise<void> {
    this.#agent.destroy();
    this.#child.kill('SIGKILL');
    await this.#exited;
    untrack(this.#cleanupHandle);
  }

  async #isReady(): Promise<boolean> {
    if (this.#child.exitCode !== null) throw new Error(`kube-apiserver exited with code ${this.#child.exitCode}`);
    const certificate = join(this.#directory, 'apiserver.crt');
    if (!existsSync(certificate)) return false;
    this.#ca = readFileSync(certificate);
    const isOk = async (path: string): Promise<boolean> => (await this.#request(path).catch(() => 0)) === 200;
    return (await isOk('/readyz')) && isOk('/api/v1/namespaces/default');
  }

  #request(path: string, json?: string): Promise<number> {
    const headers = { authorization: `Bearer ${this.#token}`, 'content-type': 'application/json' };
    const target = { host: HOST, port: this.#port, path, method: json === undefined ? 'GET' : 'POST', headers };
    return new Promise((resolve, reject) => {
      const options = { ...target, agent: this.#agent, ca: this.#ca, signal: AbortSignal.timeout(REQUEST_TIMEOUT_MS) };
      request(options, (response) => response.resume().on('end', () => resolve(response.statusCode ?? 0)))
        .on('error', reject)
        .end(json);
    });
  }
}
