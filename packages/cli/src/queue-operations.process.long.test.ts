/**
 * Follows the "When the store is full" runbook in docs/operations/queues.md, with real members and the quota scaled down
 * by a factor of 1,024.
 */
import { execFile } from 'node:child_process';
import { promisify } from 'node:util';
import { ClientError, connect, type Queue } from '@polder/client';
import { etcdProgram, hasEtcd } from '@polder/test-support/etcd-process';
import { extractCode } from '@polder/test-support/markdown';
import { POLDER, polderProgram } from '@polder/test-support/polder-process';
import { ProcessCluster, type ServerProgram } from '@polder/test-support/process-cluster';
import { readRepoFile } from '@polder/test-support/tree';
import { expect, onTestFinished, test } from 'vitest';

const SCALE = 1_024;
const QUOTA_BYTES = 2 ** 31 / SCALE;
const PADDING = 'v'.repeat(1_000);
const [, runbook = ''] = readRepoFile('docs/operations/queues.md').split('\n## When the store is full\n');

/** Returns the runbook command that begins with `prefix`. */
function findCommand(prefix: string): string {
  const command = extractCode(runbook).find((line) => line.trim().startsWith(prefix));
  if (command === undefined) throw new Error(`The page has no command that begins with "${prefix}".`);
  return command.trim();
}

/** A cluster with a small quota, and a queue on it. */
class Deployment {
  readonly addedJobs = new Set<number>();
  readonly completedJobs = new Set<number>();
  #flags: readonly string[];
  #cluster!: ProcessCluster;
  #store!: Awaited<ReturnType<typeof connect>>;
  #queue!: Queue<{ readonly number: number; readonly padding: string }>;
  #nextJobNumber = 0;

  private constructor(quotaFlag: string) {
    this.#flags = [quotaFlag, String(QUOTA_BYTES), '--auto-compaction-retention', '0'];
  }

  static async start(program: ServerProgram, quotaFlag: string, memberCount: number): Promise<Deployment> {
    const deployment = new Deployment(quotaFlag);
    const command: ServerProgram['command'] = (...input) => [...program.command(...input), ...deployment.#flags];
    const cluster = await ProcessCluster.launch({ ...program, command }, memberCount);
    onTestFinished(() => cluster.close());
    const store = await connect(cluster.addresses, { timeout: '60s' });
    onTestFinished(() => store.close());
    deployment.#cluster = cluster;
    deployment.#store = store;
    deployment.#queue = store.queue('mail');
    return deployment;
  }

  /**
   * Starts a worker that runs until the store closes. If the worker fails earlier, the unhandled rejection fails the
   * test.
   */
  startWorker(): void {
    void this.#queue.work(({ value }) => this.completedJobs.add(value.number), { concurrency: 16 });
  }

  /** Tries to add 100 jobs, of which every fifth has a group key. Returns false if the quota was exceeded. */
  async addJobs(): Promise<boolean> {
    const add = async (number: number): Promise<boolean> => {
      try {
        await this.#queue.add(
          { number, padding: PADDING },
          { key: number % 5 === 0 ? `key ${number % 7}` : undefined },
        );
        this.addedJobs.add(number);
        return true;
      } catch (error) {
        if (!(error instanceof ClientError)) throw error;
        // Other errors come from elections on a busy machine.
        return error.code !== 'NoSpace';
      }
    };
    return (await Promise.all(Array.from({ length: 100 }, () => add(this.#nextJobNumber++)))).every(Boolean);
  }

  async isIdleOrFull(): Promise<boolean> {
    if (this.completedJobs.size >= this.addedJobs.size) return true;
    return (await this.#store.status()).some(
      (member) => member.problem === undefined && member.storedBytes >= QUOTA_BYTES,
    );
  }

  async runCommand(command: string): Promise<void> {
    const endpoints = this.#cluster.addresses.join();
    const env = {
      ...process.env,
      POLDER_ENDPOINTS: endpoints,
      ETCDCTL_ENDPOINTS: endpoints,
      NODE: process.execPath,
      POLDER,
    };
    await promisify(execFile)('sh', ['-c', `polder() { "$NODE" "$POLDER" "$@"; }; ${command}`], { env });
  }

  /** Performs a rolling restart, using the flags from the runbook's `command`. */
  async restartWith(command: string): Promise<void> {
    const words = command.match(/--\S+ \S+/g)?.flatMap((flag) => flag.split(' ')) ?? [];
    this.#flags = words.map((word) => (/^\d+$/.test(word) ? String(Number(word) / SCALE) : word));
    for (const member of this.#cluster.members) {
      await this.#cluster.kill(member, 'SIGTERM');
      await this.#cluster.repair();
    }
  }

  async expectDrained(): Promise<void> {
    await expect
      .poll(() => [...this.addedJobs].filter((jobNumber) => !this.completedJobs.has(jobNumber)).length, {
        timeout: 180_000,
      })
      .toBe(0);
    await expect.poll(() => this.#queue.status()).toMatchObject({ waiting: 0, running: 0 });
    expect(await this.#queue.failed()).toEqual([]);
    await expect.poll(() => this.addJobs()).toBe(true);
  }
}

test('if finished jobs fill the store, compaction is enough for the worker to continue', async () => {
  const deployment = await Deployment.start(polderProgram({}), '--quota-bytes', 3);
  deployment.startWorker();
  while (await deployment.addJobs()) await expect.poll(() => deployment.isIdleOrFull(), { interval: 250 }).toBe(true);
  await deployment.runCommand(findCommand('polder compact'));
  await deployment.expectDrained();
});

test('a worker started on a full store drains the backlog after compaction and a quota increase', async () => {
  const deployment = await Deployment.start(polderProgram({}), '--quota-bytes', 3);
  while (await deployment.addJobs());
  deployment.startWorker();
  await deployment.runCommand(findCommand('polder compact'));
  await deployment.restartWith(findCommand('polder serve'));
  await deployment.expectDrained();
  expect(deployment.completedJobs.size).toBeGreaterThan(1_000);
});

test.skipIf(!(await hasEtcd()))('the etcd runbook drains a backlog that has exhausted etcd’s quota', async () => {
  const deployment = await Deployment.start(etcdProgram(), '--quota-backend-bytes', 1);
  // etcd checks its file size only at the next commit, so it accepts a few batches beyond the quota.
  while (await deployment.addJobs()) expect(deployment.addedJobs.size).toBeLessThan(20_000);
  deployment.startWorker();
  await deployment.restartWith(findCommand('etcd --'));
  await deployment.runCommand(findCommand('etcdctl'));
  await deployment.expectDrained();
  expect(deployment.completedJobs.size).toBeGreaterThan(500);
});
