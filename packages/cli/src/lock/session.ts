/** The connection and the signal handling of a command that runs until it is stopped. */
import { ClientError, type ConnectionEvent, type Store } from '@polder/client';
import { toCommandError } from '../cluster/clients.ts';
import type { LocatedCluster } from '../cluster/locate.ts';
import { connectStore } from '../cluster/store.ts';
import { unreachableError } from '../cluster/unreachable.ts';
import { CommandError, ExitCode } from '../exit-code.ts';
import type { Terminal } from '../terminal.ts';

const STOP_SIGNALS = ['SIGINT', 'SIGTERM', 'SIGHUP', 'SIGQUIT'] as const;
const KEEP_ALIVE_MS = 3_600_000;

export interface Session {
  readonly store: Store;
  /** Aborted when the process is asked to stop. The reason is the OS signal's name, or SIGPIPE if stdout closed. */
  readonly stopSignal: AbortSignal;
  /** Aborted when `stopSignal` is aborted or `timeoutMs` has elapsed. */
  readonly waitSignal: AbortSignal;
}

export interface SessionOptions {
  /** What the command waits for, such as `the lock "deploy"`. */
  readonly waitingFor: string;
  /** The timeout of `waitSignal`, including the time to connect. Default: none. */
  readonly timeoutMs?: number | undefined;
  readonly terminal: Terminal;
}

/** The process was asked to stop while it was still waiting. */
export class WaitInterrupted extends CommandError {
  constructor(waitingFor: string) {
    super(ExitCode.failure, `Interrupted while waiting for ${waitingFor}.`);
  }
}

/**
 * Runs `body` with a connected store. In contrast to `withInterruptSignal`, a second signal does not kill the process.
 * Under npx, one Ctrl-C arrives twice (from the terminal and from npx), and `body` must still get to release any lock
 * that it holds.
 */
export async function withSession<T>(
  cluster: LocatedCluster,
  { waitingFor, timeoutMs, terminal }: SessionOptions,
  body: (session: Session) => Promise<T>,
): Promise<T> {
  const stopController = new AbortController();
  const waitSignal = AbortSignal.any([
    stopController.signal,
    ...(timeoutMs === undefined ? [] : [AbortSignal.timeout(timeoutMs)]),
  ]);
  const onSignal = (signal: NodeJS.Signals): void => stopController.abort(signal);
  const onClosedOutput = (): void => stopController.abort('SIGPIPE');
  for (const signal of STOP_SIGNALS) process.on(signal, onSignal);
  process.stdout.on('error', onClosedOutput);
  // Neither a held lock nor a signal handler keeps the event loop alive.
  const keepAlive = setInterval(() => {}, KEEP_ALIVE_MS);
  let store: Store | undefined;
  try {
    store = await connectStore(cluster, { signal: waitSignal, onConnection: createConnectionReporter(terminal) });
    return await body({ store, stopSignal: stopController.signal, waitSignal });
  } catch (error) {
    if (!(error instanceof ClientError)) throw error;
    if (stopController.signal.aborted) throw new WaitInterrupted(waitingFor);
    if (store === undefined && error.code === 'NoAnswer') throw await unreachableError(cluster);
    if (error.code !== 'Aborted' || !waitSignal.aborted) throw toCommandError(error);
    if (store === undefined) {
      throw new CommandError(ExitCode.noCluster, `No member with a leader answered within ${timeoutMs} ms.`);
    }
    throw new CommandError(ExitCode.failure, `Timed out after ${timeoutMs} ms while waiting for ${waitingFor}.`);
  } finally {
    await store?.close();
    clearInterval(keepAlive);
    for (const signal of STOP_SIGNALS) process.off(signal, onSignal);
    process.stdout.off('error', onClosedOutput);
  }
}

/** Reports failovers, so that the user can tell a cluster outage from ordinary lock contention. */
function createConnectionReporter(terminal: Terminal): (event: ConnectionEvent) => void {
  let isDown = false;
  return ({ type, endpoint, reason }) => {
    if (type === 'down') terminal.progress(`${endpoint}: ${reason}. Looking for another member.`);
    else if (isDown) terminal.progress(`Connected to ${endpoint}.`);
    isDown = type === 'down';
  };
}
