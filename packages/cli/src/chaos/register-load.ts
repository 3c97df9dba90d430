/**
 * The default workload of `polder chaos`. Clients in this process read and write keys, and each member is watched by a
 * `MemberListener`.
 */
import { join } from 'node:path';
import { messageOf } from '../exit-code.ts';
import { pluralize } from '../format-count.ts';
import type { ChaosCluster } from './chaos-cluster.ts';
import type { ChaosMember } from './chaos-member.ts';
import type { LoadContext, LoadGenerator, LoadResult } from './chaos-run.ts';
import { Clients } from './clients.ts';
import { MemberListener } from './member-listener.ts';
import { RevisionLog } from './revision-log.ts';
import { pollUntil } from './script.ts';
import { hasEnoughSuccesses } from './verdict.ts';

/** How long watches may take to deliver the last events. */
const WATCH_DRAIN_TIMEOUT_MS = 30_000;

export class RegisterLoad implements LoadGenerator {
  readonly #context: LoadContext;
  readonly #revisionLog: RevisionLog;
  readonly #listeners: Promise<void>[] = [];
  /** Aborted to stop the listeners. */
  readonly #stopController = new AbortController();
  #clients: Clients | null = null;
  #successCount = 0;
  /** Number of history events that have already been scanned for successes. */
  #scannedEventCount = 0;

  constructor(context: LoadContext) {
    this.#context = context;
    this.#revisionLog = new RevisionLog(join(context.directory, 'revisions.jsonl'), context.failures);
  }

  get successCount(): number {
    const events = this.#clients?.history ?? [];
    for (; this.#scannedEventCount < events.length; this.#scannedEventCount++)
      if (events[this.#scannedEventCount]?.type === 'ok') this.#successCount++;
    return this.#successCount;
  }

  async start({ members }: ChaosCluster): Promise<void> {
    for (const member of members) this.onJoining(member);
    this.#clients = new Clients(members, 'chaos/', { revisionLog: this.#revisionLog, padsValues: true });
    this.#clients.start();
  }

  onJoining(member: ChaosMember): void {
    this.#listeners.push(new MemberListener(member, this.#revisionLog).listen(this.#stopController.signal));
  }

  async drain(): Promise<void> {
    await this.#clients?.pause();
  }

  async check(cluster: ChaosCluster): Promise<void> {
    const clients = this.#clients as Clients;
    clients.start();
    // A run without enough successful operations is inconclusive.
    await pollUntil(() => hasEnoughSuccesses(clients.history), { signal: this.#context.signal });
    await clients.pause();
    await this.#readBack(clients);
    await this.#waitForWatches(cluster);
  }

  async stop(): Promise<void> {
    await this.drain();
    this.#stopController.abort();
    await Promise.all(this.#listeners);
    await this.#revisionLog.close();
  }

  result(): LoadResult {
    return { history: this.#clients?.history ?? [], watchedRevisionCount: this.#revisionLog.watchedRevision };
  }

  async #readBack(clients: Clients): Promise<void> {
    const { signal, failures, log } = this.#context;
    if (signal.aborted) return;
    log(`reading ${pluralize(clients.keys.size, 'key')}`);
    try {
      const lostWrites = await clients.findLostWrites();
      failures.push(...lostWrites.map((each) => `an acknowledged write is lost: ${each}`));
    } catch (error) {
      failures.push(messageOf(error));
    }
  }

  /**
   * Waits for the watches to catch up. Each must deliver every event, including events committed while its member was
   * down.
   */
  async #waitForWatches({ members }: ChaosCluster): Promise<void> {
    const { signal, failures } = this.#context;
    const lastRevision = Math.max(...members.map(({ name }) => this.#revisionLog.highestRevision(name)));
    const laggingMembers = (): ChaosMember[] =>
      members.filter(({ name }) => this.#revisionLog.resumeRevision(name) <= lastRevision);
    await pollUntil(() => laggingMembers().length === 0, { limitMs: WATCH_DRAIN_TIMEOUT_MS, signal });
    if (signal.aborted) return;
    for (const { name } of laggingMembers()) {
      const next = this.#revisionLog.resumeRevision(name);
      failures.push(
        `${name} has not delivered revision ${next} to its watch, although the store has reached ${lastRevision}.`,
      );
    }
  }
}
