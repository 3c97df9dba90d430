/** The clients of a run: they send a workload's operations to the nodes, and record each outcome. */

import { RpcError } from '@polder/testing/maelstrom';
import type { SeededStream } from '../chaos/seeded-stream.ts';
import type { Network } from './network.ts';
import { type Body, isDefinite, type Message } from './protocol.ts';
import {
  InvalidReplyError,
  type Invocation,
  type Operation,
  type SendRequest,
  type Session,
  type Workload,
} from './workloads/workload.ts';

export interface WorkersOptions {
  readonly count: number;
  readonly nodes: readonly string[];
  readonly workload: Workload;
  readonly recorder: Recorder;
  /** Used to pick a free worker. */
  readonly random: SeededStream;
  readonly connect: () => RpcClient;
  readonly onInvalidReply: (node: string, problem: string) => void;
}

interface Worker {
  readonly index: number;
  readonly node: string;
  /** The ID of the logical process in the history, as in Jepsen. */
  process: number;
  client: RpcClient;
  session: Session;
}

/**
 * The workers that run the workload, spread across the nodes. Each has its own client and runs one operation at a time.
 */
export class Workers {
  readonly #options: WorkersOptions;
  readonly #workers: readonly Worker[];
  readonly #freeWorkers: Worker[];
  readonly #inFlight = new Set<Promise<void>>();
  #wakeOnFree: (() => void) | null = null;

  constructor(options: WorkersOptions) {
    this.#options = options;
    this.#workers = Array.from({ length: options.count }, (_, index) => {
      const node = options.nodes[index % options.nodes.length] ?? '';
      return { index, node, process: index, ...this.#connect(node) };
    });
    this.#freeWorkers = [...this.#workers];
  }

  /** Starts the next operation on a free worker. Returns false if all are busy. */
  startNext(): boolean {
    const [worker] = this.#freeWorkers.splice(this.#options.random.nextInt(this.#freeWorkers.length), 1);
    if (worker === undefined) return false;
    const completion = this.#perform(worker, this.#options.workload.nextInvocation(worker.index), false).then(() => {
      this.#inFlight.delete(completion);
      this.#freeWorkers.push(worker);
      this.#wakeOnFree?.();
    });
    this.#inFlight.add(completion);
    return true;
  }

  async waitForFreeWorker(): Promise<void> {
    while (this.#freeWorkers.length === 0) {
      await new Promise<void>((wake) => {
        this.#wakeOnFree = wake;
      });
    }
  }

  async waitUntilIdle(): Promise<void> {
    await Promise.all(this.#inFlight);
  }

  /** Runs an operation once on every worker. */
  async runOnAll(invocation: Invocation): Promise<void> {
    await Promise.all(this.#workers.map((worker) => this.#perform(worker, invocation, true)));
  }

  close(): void {
    for (const { client } of this.#workers) client.close();
  }

  async #perform(worker: Worker, invocation: Invocation, final: boolean): Promise<void> {
    const { node, process, session } = worker;
    let operation: Operation | null = null;
    try {
      operation = await this.#options.recorder.record({ process, node, final }, invocation, () =>
        session.perform(invocation),
      );
    } catch (error) {
      if (!(error instanceof InvalidReplyError)) throw error;
      this.#options.onInvalidReply(node, error.message);
    }
    // An operation with an unknown outcome may still be running, so the worker continues under a new process ID.
    if (operation?.outcome === 'info' || operation === null) {
      worker.client.close();
      worker.process += this.#options.count;
      Object.assign(worker, this.#connect(node));
    }
  }

  #connect(node: string): { client: RpcClient; session: Session } {
    const client = this.#options.connect();
    return { client, session: this.#options.workload.createSession(createCall(client, node)) };
  }
}

/** Returns a function that sends a request to `node` and checks that the response type ends in `_ok`. */
export function createCall(client: RpcClient, node: string): SendRequest {
  return async (request) => {
    const reply = await client.call(node, request);
    const expected = `${request.type}_ok`;
    if (reply.type === expected) return reply;
    throw new InvalidReplyError(
      `answered ${request.type} with ${JSON.stringify(reply)}; expected the type "${expected}" or "error"`,
    );
  };
}

// ── requests and responses ───────────────────────────────────────────────────────────────────────────────────────

export interface RpcClientOptions {
  readonly id: string;
  readonly network: Network;
  readonly timeoutMs: number;
  /** Called for a response that belongs to no request of this client. */
  readonly onUnexpectedMessage: (node: string, problem: string) => void;
}

interface PendingRequest {
  readonly resolve: (reply: Body) => void;
  readonly reject: (error: RpcError) => void;
  readonly timer: NodeJS.Timeout;
}

/** A client on the network, which matches responses to requests. */
export class RpcClient {
  readonly #options: RpcClientOptions;
  readonly #pending = new Map<number, PendingRequest>();
  #lastId = 0;
  #isClosed = false;

  constructor(options: RpcClientOptions) {
    this.#options = options;
    options.network.attach(options.id, (message) => this.#receive(message));
  }

  get id(): string {
    return this.#options.id;
  }

  /** Returns the body of the response. Throws an `RpcError` with the node's error, or with code 0 after a timeout. */
  call(dest: string, request: Body, timeoutMs: number = this.#options.timeoutMs): Promise<Body> {
    if (this.#isClosed) return Promise.reject(new RpcError(0, 'the run is over'));
    const id = ++this.#lastId;
    return new Promise((resolve, reject) => {
      const timer = setTimeout(() => {
        this.#pending.delete(id);
        reject(new RpcError(0, `${dest} did not answer ${request.type} within ${timeoutMs} ms`));
      }, timeoutMs);
      this.#pending.set(id, { resolve, reject, timer });
      this.#options.network.send({ src: this.id, dest, body: { ...request, msg_id: id } });
    });
  }

  /** Fails all pending requests with an unknown outcome. */
  close(): void {
    this.#isClosed = true;
    this.#options.network.detach(this.id);
    for (const { reject, timer } of this.#pending.values()) {
      clearTimeout(timer);
      reject(new RpcError(0, 'the run ended before a response arrived'));
    }
    this.#pending.clear();
  }

  #receive({ src, body }: Message): void {
    const id = body.in_reply_to;
    if (id === undefined) {
      const expected = 'expected in_reply_to with the msg_id of the request';
      this.#options.onUnexpectedMessage(
        src,
        `sent ${body.type} to client ${this.id} without naming a request; ${expected}`,
      );
      return;
    }
    if (id < 1 || id > this.#lastId) {
      this.#options.onUnexpectedMessage(src, `answered request ${id} of client ${this.id}, which sent no such request`);
      return;
    }
    const pending = this.#pending.get(id);
    if (pending === undefined) return;
    this.#pending.delete(id);
    clearTimeout(pending.timer);
    if (body.type === 'error') pending.reject(toRpcError(body));
    else pending.resolve(body);
  }
}

function toRpcError(body: Body): RpcError {
  const code = typeof body['code'] === 'number' ? body['code'] : 13;
  return new RpcError(code, typeof body['text'] === 'string' ? body['text'] : '');
}

// ── the history ──────────────────────────────────────────────────────────────────────────────────────────────────

/** Records the operations of all clients in order. */
export class Recorder {
  readonly #nowMs: () => number;
  readonly #onEvent: (event: object) => void;
  readonly #history: Operation[] = [];
  #position = 0;

  constructor(nowMs: () => number, onEvent: (event: object) => void = () => undefined) {
    this.#nowMs = nowMs;
    this.#onEvent = onEvent;
  }

  get history(): readonly Operation[] {
    return this.#history;
  }

  /** Runs and records an operation. Rethrows any error that is not an `RpcError`. */
  async record(
    origin: { readonly process: number; readonly node: string; readonly final: boolean },
    { f, value }: Invocation,
    perform: () => Promise<unknown>,
  ): Promise<Operation> {
    const invocation = { ...origin, f, value, invokedAt: this.#position++, invokedMs: this.#nowMs() };
    this.#onEvent({ time: invocation.invokedMs, process: origin.process, type: 'invoke', f, value });
    let result: unknown = null;
    let error: RpcError | null = null;
    let unexpectedError: Error | null = null;
    try {
      result = await perform();
    } catch (thrown) {
      if (!(thrown instanceof RpcError)) unexpectedError = thrown instanceof Error ? thrown : new Error(String(thrown));
      error = thrown instanceof RpcError ? thrown : new RpcError(13, String(thrown));
    }
    const outcome = error === null ? 'ok' : isDefinite(error.code) ? 'fail' : 'info';
    const operation: Operation = {
      ...invocation,
      outcome,
      result,
      error: error === null ? null : { code: error.code, text: error.message },
      completedAt: outcome === 'info' ? Number.POSITIVE_INFINITY : this.#position++,
      completedMs: this.#nowMs(),
    };
    this.#history.push(operation);
    const { completedMs, error: recordedError } = operation;
    this.#onEvent({
      time: completedMs,
      process: origin.process,
      type: outcome,
      f,
      value,
      result,
      error: recordedError,
    });
    if (unexpectedError !== null) throw unexpectedError;
    return operation;
  }

  /**
   * Reclassifies the final reads (those that check the state at the end of a run) as ordinary reads. Call this before
   * retrying them, so that only the last attempt counts as final.
   */
  demoteFinalReads(): void {
    for (const [index, operation] of this.#history.entries()) {
      if (operation.final) this.#history[index] = { ...operation, final: false };
    }
  }
}
