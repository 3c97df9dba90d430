/** The commands that the benchmark sends to a client process. Each command gets exactly one response. */
import type { Slice } from '../kv/load.ts';

/** The client libraries under test. `polder, batch` is Polder's client with batching enabled. */
export const SUBJECTS = ['polder', 'polder, batch', 'etcd3', 'grpc-js'] as const;
export type Subject = (typeof SUBJECTS)[number];
export const OPERATIONS = ['get', 'put'] as const;
export type Operation = (typeof OPERATIONS)[number];

export const VALUE_BYTES = 256;
export const KEY_COUNT = 1_000;

export interface Commands {
  /** Generates closed-loop load: each caller sends its next request as soon as the previous one completes. */
  readonly load: {
    readonly request: { readonly operation: Operation; readonly callers: number; readonly durationMs: number };
    readonly response: Slice;
  };
  /** Watches the keys `PREFIX0`, `PREFIX1` and so on. Responds once every key has had an event. */
  readonly watch: { readonly request: { readonly prefix: string; readonly keys: number }; readonly response: true };
  /** Responds when this process holds the lock. */
  readonly lock: { readonly request: string; readonly response: true };
  readonly release: { readonly request: null; readonly response: true };
}

export type QueueSubject = 'polder' | 'bullmq';

/** A batch of jobs for one queue. `concurrency` is the number of jobs that are added or processed at a time. */
export interface JobBatch {
  readonly queue: string;
  readonly jobs: number;
  readonly concurrency: number;
}

export interface Timing {
  readonly seconds: number;
  /** Processor time of the client's process. */
  readonly cpuMs: number;
}

/** A backlog of 1 kB jobs, and the workers that drain it. Each worker has its own connection. */
export interface Backlog {
  readonly queue: string;
  readonly jobs: number;
  /** Polder only. Number of FIFO groups (distinct values of the job option `key`), or 0 for ungrouped jobs. */
  readonly groups: number;
  readonly workers: number;
  readonly concurrency: number;
  /** How long each job takes to process. */
  readonly jobMs: number;
  /** The workers stop after this time, even if jobs are left. */
  readonly limitMs: number;
}

export interface Usage {
  /** Number of completed jobs, out of those that the `startSteadyLoad` producer has added. */
  readonly jobsDone: number;
  readonly backlog: number;
  readonly residentBytes: number;
  /** Heap and buffers after a garbage collection. */
  readonly retainedBytes: number;
}

export interface QueueCommands {
  /** Adds jobs with concurrent callers, each of which adds one job at a time. */
  readonly add: { readonly request: JobBatch; readonly response: Timing };
  /** Adds jobs with the library's fastest bulk method. */
  readonly fill: { readonly request: JobBatch; readonly response: Timing };
  /** Starts a worker. Responds when the store has recorded the completion of the given number of jobs. */
  readonly work: { readonly request: JobBatch; readonly response: Timing };
  /** Adds the backlog, and connects its workers without starting them. */
  readonly prepare: { readonly request: Backlog; readonly response: true };
  /** Runs the prepared workers until the store has recorded the completion of all jobs. */
  readonly drain: {
    readonly request: null;
    readonly response: Timing & { readonly done: number; readonly bytesRead: number };
  };
  readonly disconnect: { readonly request: null; readonly response: true };
  /** Returns the size of the stored data including its history, or null if the server keeps no history. */
  readonly storedBytes: { readonly request: null; readonly response: number | null };
  /** Polder only. Starts the given number of queues, one worker each. Responds once all have completed a job. */
  readonly startQueues: { readonly request: number; readonly response: Timing };
  /** Polder only. Starts workers, and a producer that adds the given number of jobs per second. */
  readonly startSteadyLoad: { readonly request: number; readonly response: true };
  /** Responds after the given number of milliseconds. */
  readonly idle: { readonly request: number; readonly response: Timing };
  readonly usage: { readonly request: null; readonly response: Usage };
}

export type RequestOf<Command> = Command extends { readonly request: infer Value } ? Value : never;
export type ResponseOf<Command> = Command extends { readonly response: infer Value } ? Value : never;

/** Executes the benchmark's commands in a client process. The process exits when the benchmark does. */
export function serveCommands<CommandMap>(
  handlers: {
    [Type in keyof CommandMap]: (request: RequestOf<CommandMap[Type]>) => Promise<ResponseOf<CommandMap[Type]>>;
  },
): void {
  process.on('disconnect', () => process.exit());
  process.on('message', ([type, request]: [keyof CommandMap, never]) => {
    // A failed command ends this process, and with it the benchmark.
    void handlers[type](request).then((response) => process.send?.(response));
  });
  process.send?.('ready');
}
