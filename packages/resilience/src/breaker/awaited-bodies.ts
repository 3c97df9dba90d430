import type { WatchedBody } from '../base/watched-body.ts';

/** How long a probe's body is awaited. One that is still being read then is taken for a healthy stream or download. */
const PROBE_BODY_MS = { withTimeLimit: 30_000, withoutTimeLimit: 1_000 } as const;

interface AwaitedBody {
  readonly body: WatchedBody;
  readonly headersAtMs: number;
  readonly presumeSuccess: () => void;
}

/** The responses whose bodies a breaker has not judged yet, and whose verdicts it may need before they end. */
export class AwaitedBodies {
  readonly #calls = new Set<AwaitedBody>();
  readonly #probes = new Set<AwaitedBody>();

  add(awaited: AwaitedBody, isProbe: boolean): void {
    const bodies = isProbe ? this.#probes : this.#calls;
    bodies.add(awaited);
    awaited.body.onVerdict(() => bodies.delete(awaited));
  }

  /** Called before a failure is recorded, so that an earlier response that nobody reads separates it from older ones. */
  settleUnread(): void {
    const calls = [...this.#calls];
    this.#calls.clear();
    for (const { body, presumeSuccess } of calls) if (!body.hasReader) presumeSuccess();
  }

  /** Called before a call is admitted or rejected, so that neither an unread body nor a stream holds a probe's permit. */
  settleProbes(now: number): void {
    for (const probe of this.#probes) {
      const waitMs = probe.body.hasTimeLimit ? PROBE_BODY_MS.withTimeLimit : PROBE_BODY_MS.withoutTimeLimit;
      if (probe.body.hasReader && now - probe.headersAtMs < waitMs) continue;
      this.#probes.delete(probe);
      probe.presumeSuccess();
    }
  }
}
