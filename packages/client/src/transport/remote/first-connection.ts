import type { RequestOptions } from '../../store/types.ts';
import { systemClock } from '../../support/clock.ts';
import { withDeadline } from '../../support/deadline.ts';
import { toTimeoutMs } from '../../support/duration.ts';
import { ClientError } from '../../support/error.ts';
import type { Connections } from './connections.ts';

const TIMEOUT_MS = 5_000;

interface ConnectionsWithErrors extends Connections {
  /** The last error of each member, by address. */
  readonly lastErrors: ReadonlyMap<string, string>;
}

/** Waits for a store's first connection. On timeout, throws an error that lists each member's failure. */
export async function waitForFirstConnection(
  connections: ConnectionsWithErrors,
  { timeout = TIMEOUT_MS, signal }: RequestOptions,
): Promise<void> {
  const timeoutMs = toTimeoutMs(timeout, 'The option timeout of connect');
  try {
    await withDeadline({ clock: systemClock }, { signal, timeoutMs }, (deadline) =>
      connections.getConnection(deadline),
    );
  } catch (cause) {
    if (signal?.aborted === true) {
      throw new ClientError('Aborted', 'notApplied', 'The attempt to connect was aborted.', { cause: signal.reason });
    }
    const { lastErrors: endpoints, connectFailure } = connections;
    const errorLines = [...endpoints].map(([address, reason]) => `\n${address}: ${reason}`).join('');
    const message = `Could not connect to any member of the cluster within ${timeoutMs} ms.${errorLines}`;
    throw new ClientError(connectFailure?.code ?? 'NoAnswer', 'notApplied', message, { cause, endpoints });
  }
}

/** Splits a string at its commas. One with credentials stays whole, so that its error can hide the whole password. */
export function toAddressList(addresses: string | readonly string[]): readonly string[] {
  if (typeof addresses !== 'string') return addresses;
  return addresses.includes('@') ? [addresses] : addresses.split(',').map((address) => address.trim());
}
