import { areNonNegative, checkUsage } from '../base/options.ts';
import { backoffMs, JITTER_MODES, type Jitter } from '../retry/retry-core.ts';
import { VirtualPlatform } from '../testing/virtual-platform.ts';

/**
 * A jitter mode. In the extra mode `tenth`, a random 0 to 10% is added to the exponential delay, as in many tutorials.
 */
export type ContentionJitter = Jitter | 'tenth';

export interface ContentionResult {
  /** The time at which the last client's write was accepted. */
  readonly completionMs: number;
  /** The total number of write attempts by all clients. */
  readonly calls: number;
}

/**
 * Simulates clients that contend for one row under optimistic locking: each reads the version, writes, and backs off on
 * a conflict. The parameters are from Brooker, Exponential Backoff and Jitter, 2015: 10 ms mean one-way latency, and
 * delays from 5 ms to 2 s.
 */
export function simulateContention(clients: number, jitter: ContentionJitter, seed: number): ContentionResult {
  const isValid = areNonNegative(clients) && [...JITTER_MODES, 'tenth'].includes(jitter);
  checkUsage(isValid, "simulateContention(100, 'full', seed)");
  const clock = new VirtualPlatform(seed);
  const random = (): number => clock.random();
  const latencyMs = (): number => Math.max(0, 10 + 2 * sampleNormal(random));
  let [version, calls, completionMs] = [0, 0, 0];

  const startClient = (): void => {
    let [failures, previousDelayMs] = [0, 0];
    const read = (): void => {
      clock.schedule(latencyMs(), () => {
        const readVersion = version;
        clock.schedule(latencyMs(), () => write(readVersion));
      });
    };
    const write = (readVersion: number): void => {
      calls++;
      clock.schedule(latencyMs(), () => {
        const accepted = version === readVersion;
        if (accepted) version++;
        clock.schedule(latencyMs(), () => onResponse(accepted));
      });
    };
    const onResponse = (accepted: boolean): void => {
      if (accepted) {
        completionMs = Math.max(completionMs, clock.now());
        return;
      }
      previousDelayMs = retryDelayMs(jitter, ++failures, previousDelayMs, random);
      clock.schedule(previousDelayMs, read);
    };
    read();
  };

  for (let index = 0; index < clients; index++) startClient();
  clock.advanceSynchronously(Infinity);
  return { completionMs, calls };
}

function retryDelayMs(jitter: ContentionJitter, failures: number, previousMs: number, random: () => number): number {
  const backoff = { growth: 'exponential', baseMs: 5, maxMs: 2_000 } as const;
  if (jitter !== 'tenth') return backoffMs({ ...backoff, jitter }, failures, previousMs, random);
  return backoffMs({ ...backoff, jitter: 'none' }, failures, previousMs, random) * (1 + random() * 0.1);
}

/** Approximates a standard normal value with additions only: the sum of twelve uniform values, minus six. */
function sampleNormal(random: () => number): number {
  let sum = -6;
  for (let i = 0; i < 12; i++) sum += random();
  return sum;
}
