/**
 * One test run: starts the nodes, services and clients, injects network faults, and checks the history. It uses real
 * time, so it is not deterministic.
 */

import { setTimeout as delay } from 'node:timers/promises';
import { RpcError } from '@polder/testing/maelstrom';
import { runScript } from '../chaos/script.ts';
import { SeededStream, StreamPurpose } from '../chaos/seeded-stream.ts';
import { createCall, Recorder, RpcClient, Workers } from './clients.ts';
import {
  Journal,
  type JournalCounts,
  type JournalEvent,
  type Latency,
  Network,
  nemesis,
  type Partition,
  sampleLatencyMs,
} from './network.ts';
import { NodeProcess, type Program } from './node-process.ts';
import { errorName, isClient, type Message } from './protocol.ts';
import { createServices } from './services.ts';
import { createWorkload, type WorkloadName } from './workloads/registry.ts';
import type { TopologyName } from './workloads/sets.ts';
import {
  type ConsistencyModel,
  type Findings,
  InvalidReplyError,
  type Operation,
  type SendRequest,
  type Workload,
} from './workloads/workload.ts';

export interface RunOptions {
  readonly workload: WorkloadName;
  readonly program: Program;
  readonly nodeCount: number;
  readonly timeLimitMs: number;
  /** Operations per second of all clients together. */
  readonly ratePerSecond: number;
  readonly concurrency: number;
  readonly latency: Latency;
  /** Mean time from the start of a partition to its end, or null for no partitions. */
  readonly partitionIntervalMs: number | null;
  /** Time limit for the final reads to become correct. */
  readonly recoveryTimeoutMs: number;
  readonly timeoutMs: number;
  readonly topology: TopologyName;
  /** Minimum fraction of successful operations. null for no minimum. */
  readonly availability: number | null;
  readonly keyCount: number | null;
  readonly maxTransactionLength: number | null;
  readonly maxWritesPerKey: number | null;
  readonly consistencyModel: ConsistencyModel;
  readonly seed: number;
}

const INIT_TIMEOUT_MS = 10_000;
const FINAL_ROUND_INTERVAL_MS = 200;

export interface RunHooks {
  readonly progress: (text: string) => void;
  readonly onMessage: (event: JournalEvent, message: Message) => void;
  readonly onOperation: (event: object) => void;
  readonly onStderr: (node: string, line: string) => void;
  /** Ends the run early, with the results so far. */
  readonly interruptSignal: AbortSignal;
}

export interface RunOutcome {
  readonly findings: Findings;
  readonly history: readonly Operation[];
  readonly messages: JournalCounts;
  /** The number of operations before the final reads, used to compute messages per operation. */
  readonly mainOperationCount: number;
  readonly nodeFailures: readonly NodeFailure[];
  readonly wasInterrupted: boolean;
  /** The time until the final reads were correct. Null if they never were, or if the workload has no final reads. */
  readonly convergedMs: number | null;
  readonly stderrLines: Readonly<Record<string, number>>;
}

export interface NodeFailure {
  readonly node: string;
  readonly problem: string;
}

export class TestRun {
  readonly #options: RunOptions;
  readonly #hooks: RunHooks;
  readonly #nodeIds: readonly string[];
  readonly #network: Network;
  readonly #journal: Journal;
  readonly #recorder: Recorder;
  readonly #workload: Workload;
  readonly #nodes = new Map<string, NodeProcess>();
  readonly #failures: NodeFailure[] = [];
  readonly #stopController = new AbortController();
  readonly #startedMs = performance.now();
  #clientCount = 0;
  #mainOperationCount = 0;
  #convergedMs: number | null = null;

  constructor(options: RunOptions, hooks: RunHooks) {
    this.#options = options;
    this.#hooks = hooks;
    this.#nodeIds = Array.from({ length: options.nodeCount }, (_, index) => `n${index + 1}`);
    this.#journal = new Journal(hooks.onMessage);
    const latencyStream = new SeededStream(options.seed, StreamPurpose.latency);
    this.#network = new Network({
      journal: this.#journal,
      latencyMs: () => sampleLatencyMs(options.latency, latencyStream),
      schedule: (delayMs, action) => void setTimeout(action, delayMs).unref(),
    });
    this.#recorder = new Recorder(() => this.#nowMs(), hooks.onOperation);
    const random = new SeededStream(options.seed, StreamPurpose.operations);
    this.#workload = createWorkload(options.workload, { ...options, random });
    if (hooks.interruptSignal.aborted) this.#stopController.abort();
    hooks.interruptSignal.addEventListener('abort', () => this.#stopController.abort());
  }

  async run(): Promise<RunOutcome> {
    const killNodes = (): void => {
      for (const node of this.#nodes.values()) node.kill();
    };
    // Kills the nodes even if this process crashes.
    process.once('exit', killNodes);
    try {
      this.#startServices();
      for (const id of this.#nodeIds) this.#startNode(id);
      await this.#runPhases();
      return this.#buildOutcome();
    } finally {
      this.#network.close();
      await Promise.all([...this.#nodes.values()].map((node) => node.killAndWait()));
      process.off('exit', killNodes);
    }
  }

  async #runPhases(): Promise<void> {
    const setupClient = this.#connect(INIT_TIMEOUT_MS);
    const stopped = onceAborted(this.#stopController.signal);
    const isReady = await Promise.race([this.#prepare(setupClient), stopped.then(() => false)]);
    setupClient.close();
    if (!isReady) return;
    const { concurrency, timeoutMs } = this.#options;
    this.#hooks.progress(`${this.#nodeIds.length} nodes ready; ${concurrency} clients start`);
    const workers = new Workers({
      count: concurrency,
      nodes: this.#nodeIds,
      workload: this.#workload,
      recorder: this.#recorder,
      random: new SeededStream(this.#options.seed, StreamPurpose.workers),
      connect: () => this.#connect(timeoutMs),
      onInvalidReply: (node, problem) => this.#failNode(node, problem),
    });
    // Fails all pending requests when the run is stopped, so that the code below does not wait for them.
    void stopped.then(() => workers.close());
    await this.#runMainPhase(workers);
    await workers.waitUntilIdle();
    this.#mainOperationCount = this.#recorder.history.length;
    if (this.#workload.finalRead !== undefined) await this.#runFinalPhase(workers, this.#workload.finalRead);
    workers.close();
  }

  /** Initializes the nodes and the workload. Returns false if the run was stopped. */
  async #prepare(setupClient: RpcClient): Promise<boolean> {
    const calls = new Map(this.#nodeIds.map((id) => [id, this.#createSetupCall(setupClient, id)]));
    try {
      await Promise.all([...calls].map(([id, call]) => call({ type: 'init', node_id: id, node_ids: this.#nodeIds })));
      await this.#workload.setup?.(calls);
      return true;
    } catch (error) {
      if (this.#stopController.signal.aborted) return false;
      throw error;
    }
  }

  /** Returns a function that sends setup requests to a node. Any error in such a request counts as a node failure. */
  #createSetupCall(setupClient: RpcClient, id: string): SendRequest {
    const call = createCall(setupClient, id);
    return async (request) => {
      try {
        return await call(request);
      } catch (error) {
        if (error instanceof RpcError) this.#failNode(id, `is not ready: ${describeError(error)}`);
        if (error instanceof InvalidReplyError) this.#failNode(id, error.message);
        throw error;
      }
    };
  }

  async #runMainPhase(workers: Workers): Promise<void> {
    const { ratePerSecond, timeLimitMs, seed } = this.#options;
    const { signal } = this.#stopController;
    const pacingStream = new SeededStream(seed, StreamPurpose.requestDelays);
    const endMs = this.#nowMs() + timeLimitMs;
    const nemesisDone = this.#runNemesis();
    let dueMs = this.#nowMs();
    while (!signal.aborted) {
      // As in Maelstrom, the delay between operations is uniform between 0 and twice the mean.
      dueMs += (2_000 * pacingStream.nextFloat()) / ratePerSecond;
      if (dueMs >= endMs) break;
      await this.#sleepUntil(dueMs);
      await workers.waitForFreeWorker();
      if (signal.aborted || this.#nowMs() >= endMs) break;
      workers.startNext();
    }
    await nemesisDone;
  }

  async #runNemesis(): Promise<void> {
    const { partitionIntervalMs, timeLimitMs, seed } = this.#options;
    if (partitionIntervalMs === null || this.#nodeIds.length < 2) return;
    const { links } = this.#network;
    const apply = (partition: Partition | null, description: string): void => {
      if (partition === null) links.heal();
      else links.cut(partition.links);
      this.#hooks.progress(`${this.#formatElapsed()} ${description}`);
    };
    const steps = nemesis(this.#nodeIds, partitionIntervalMs, new SeededStream(seed, StreamPurpose.partitions));
    await runScript(steps, { apply, forMs: timeLimitMs, signal: this.#stopController.signal });
    links.heal();
  }

  /** Retries the final reads until the check passes or the time limit is reached. */
  async #runFinalPhase(workers: Workers, finalRead: NonNullable<Workload['finalRead']>): Promise<void> {
    const startedMs = this.#nowMs();
    const { signal } = this.#stopController;
    while (!signal.aborted) {
      this.#recorder.demoteFinalReads();
      await workers.runOnAll(finalRead);
      if (signal.aborted) return;
      if (this.#workload.check(this.#recorder.history).result === 'valid') {
        this.#convergedMs = this.#nowMs() - startedMs;
        return;
      }
      if (this.#nowMs() - startedMs >= this.#options.recoveryTimeoutMs) return;
      await this.#sleepUntil(this.#nowMs() + FINAL_ROUND_INTERVAL_MS);
    }
  }

  #startServices(): void {
    for (const [id, service] of createServices(this.#options.seed)) {
      this.#network.attach(id, ({ src, body }) => {
        const { msg_id } = body;
        const reply = service.handle(src, body);
        // A request without an ID expects no response.
        if (msg_id !== undefined) {
          this.#network.send({ src: id, dest: src, body: { ...reply, in_reply_to: msg_id } });
        }
      });
    }
  }

  #startNode(id: string): void {
    const node = new NodeProcess({
      id,
      program: this.#options.program,
      onMessage: (message) => {
        // Accept any client as a destination. It may have timed out and detached, but a late response is not an error.
        if (this.#network.has(message.dest) || isClient(message.dest)) this.#network.send(message, id);
        else {
          const destinations = `${this.#nodeIds.join(', ')}, clients and services`;
          this.#failNode(
            id,
            `sent ${message.body.type} to "${message.dest}", which does not exist; valid destinations are ${destinations}`,
          );
        }
      },
      onFailure: (problem) => this.#failNode(id, problem),
      onStderr: (line) => this.#hooks.onStderr(id, line),
    });
    this.#nodes.set(id, node);
    this.#network.attach(id, (message) => node.send(message));
  }

  #connect(timeoutMs: number): RpcClient {
    return new RpcClient({
      id: `c${this.#clientCount++}`,
      network: this.#network,
      timeoutMs,
      onUnexpectedMessage: (node, problem) => this.#failNode(node, problem),
    });
  }

  /** Records a failure of a node, and ends the run, because later results would mean little. */
  #failNode(node: string, problem: string): void {
    if (this.#stopController.signal.aborted) return;
    this.#failures.push({ node, problem });
    this.#stopController.abort();
  }

  async #sleepUntil(timeMs: number): Promise<void> {
    const waitMs = timeMs - this.#nowMs();
    if (waitMs > 0) await delay(waitMs, undefined, { signal: this.#stopController.signal }).catch(() => undefined);
  }

  #buildOutcome(): RunOutcome {
    return {
      findings: this.#workload.check(this.#recorder.history),
      history: this.#recorder.history,
      messages: this.#journal.counts(),
      mainOperationCount: this.#mainOperationCount,
      nodeFailures: this.#failures,
      wasInterrupted: this.#hooks.interruptSignal.aborted,
      convergedMs: this.#convergedMs,
      stderrLines: Object.fromEntries([...this.#nodes].map(([id, node]) => [id, node.stderrLineCount])),
    };
  }

  #nowMs(): number {
    return performance.now() - this.#startedMs;
  }

  #formatElapsed(): string {
    return `${(this.#nowMs() / 1000).toFixed(1)} s`;
  }
}

function onceAborted(signal: AbortSignal): Promise<void> {
  if (signal.aborted) return Promise.resolve();
  return new Promise((resolve) => signal.addEventListener('abort', () => resolve(), { once: true }));
}

function describeError({ code, message }: RpcError): string {
  return code === 0 ? message : `it answered error ${code} (${errorName(code)}): ${message}`;
}
