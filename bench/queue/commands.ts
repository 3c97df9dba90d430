/** The commands that the benchmark sends to a client process. Each command gets exactly one response. */

export type QueueSubject = 'polder' | 'bullmq';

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

export interface Flow {
  readonly queue: string;
  readonly jobs: number;
  readonly jobsPerSecond: number;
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
  /** Adds the backlog, and connects its workers without starting them. */
  readonly prepare: { readonly request: Backlog; readonly response: true };
  /** Starts the prepared workers. Responds once each has handled a job, or half of the backlog is done. */
  readonly start: { readonly request: null; readonly response: Timing };
  /** Responds once the last handler has returned, with the figures since the response to `start`. */
  readonly drain: {
    readonly request: null;
    readonly response: Timing & { readonly done: number; readonly bytesRead: number; readonly isEmpty: boolean };
  };
  /** Starts the workers of a backlog without adding its jobs. */
  readonly startWorkers: { readonly request: Backlog; readonly response: true };
  /** Adds jobs one by one. Responds once all have started, with the time from each `add` to its handler. */
  readonly flow: { readonly request: Flow; readonly response: Timing & { readonly latenciesMs: readonly number[] } };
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

export type RequestOf<Type extends keyof QueueCommands> = QueueCommands[Type]['request'];
export type ResponseOf<Type extends keyof QueueCommands> = QueueCommands[Type]['response'];

/** Executes the benchmark's commands in a client process. The process exits when the benchmark does. */
export function serveCommands(
  handlers: {
    [Type in keyof QueueCommands]: (request: RequestOf<Type>) => Promise<ResponseOf<Type>>;
  },
): void {
  process.on('disconnect', () => process.exit());
  process.on('message', ([type, request]: [keyof QueueCommands, never]) => {
    // A failed command ends this process, and with it the benchmark.
    void handlers[type](request).then((response) => process.send?.(response));
  });
  process.send?.('ready');
}
