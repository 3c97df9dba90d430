/** Opens connections for the store and for the registers. */
import type { Clock } from '../../support/clock.ts';
import type { ConnectOptions } from '../remote/connect-options.ts';
import type { Endpoint } from './endpoints.ts';
import { type DialOptions, MemberConnection } from './member-connection.ts';

/** Delay before the next member is dialed in parallel, as in Happy Eyeballs (RFC 8305). */
const DIAL_STAGGER_MS = 250;

export async function openConnection(
  tls: ConnectOptions['tls'],
  options: Omit<DialOptions, 'tls'>,
): Promise<MemberConnection> {
  const certificates = (typeof tls === 'function' ? await tls() : tls) ?? {};
  return MemberConnection.open({ ...options, tls: options.endpoint.isSecure ? certificates : undefined });
}

/**
 * Starts each dial when the previous one has failed or is slow, and settles like `Promise.any`. While one of these dials
 * is pending, the failed ones that satisfy `shouldRedial` are repeated.
 */
export async function dialInTurn(
  endpoints: readonly Endpoint[],
  dial: (endpoint: Endpoint) => Promise<MemberConnection>,
  clock: Clock,
  shouldRedial: (endpoint: Endpoint, sinceFailureMs: number) => boolean = () => false,
): Promise<MemberConnection> {
  const connected = new AbortController();
  const attempts: Promise<MemberConnection>[] = [];
  const failedAtMs = new Map<Endpoint, number>();
  const begin = (endpoint: Endpoint): Promise<unknown> => {
    const attempt = dial(endpoint);
    attempts.push(attempt);
    failedAtMs.delete(endpoint);
    return attempt.then(
      () => connected.abort(),
      () => failedAtMs.set(endpoint, clock.monotonicMs()),
    );
  };
  const stagger = <T>(task: Promise<T>) => Promise.race([task, clock.sleep(DIAL_STAGGER_MS, connected.signal, true)]);
  for (const endpoint of endpoints) if (!connected.signal.aborted) await stagger(begin(endpoint));
  const allSettled = Promise.allSettled(attempts);
  while ((await stagger(allSettled)) === undefined && !connected.signal.aborted)
    for (const [endpoint, atMs] of failedAtMs)
      if (shouldRedial(endpoint, clock.monotonicMs() - atMs)) void begin(endpoint);
  return Promise.any(attempts);
}
