import type { RequestOptions } from '../../store/types.ts';
import { timeLimit } from '../../support/duration.ts';
import { ClientError } from '../../support/error.ts';
import { LinkedController } from '../../support/linked-controller.ts';
import type { Connections } from './connections.ts';

const TIMEOUT_MS = 5_000;

interface Members extends Connections {
  /** What each member answered, by address. */
  readonly answers: ReadonlyMap<string, string>;
}

/** Waits for the first connection of a store. The error lists what every member answered. */
export async function waitForFirstConnection(
  members: Members,
  { timeout = TIMEOUT_MS, signal }: RequestOptions,
): Promise<void> {
  const timeoutMs = timeLimit(timeout, 'The option timeout of connect');
  const limit = new LinkedController(signal);
  const timer = setTimeout(() => limit.abort(), timeoutMs);
  try {
    await members.connection(limit.signal);
  } catch (cause) {
    if (signal?.aborted === true) {
      throw new ClientError('Aborted', 'notApplied', 'The attempt to connect was aborted.', { cause: signal.reason });
    }
    const { answers: endpoints, problem } = members;
    const answers = [...endpoints].map(([address, text]) => `\n${address}: ${text}`).join('');
    const text = `No member of the cluster could be used within ${timeoutMs} ms.${answers}`;
    throw new ClientError(problem?.code ?? 'NoAnswer', 'notApplied', text, { cause, endpoints });
  } finally {
    clearTimeout(timer);
    limit.release();
  }
}
