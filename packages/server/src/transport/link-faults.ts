/** Injects faults into links between members. The faults affect frames, while the underlying sockets keep working. */
import { assert, type ByzantineFault } from '@polder/core/internal';

export type LinkFault =
  /** No fault: frames pass unchanged. */
  | { readonly type: 'clear' }
  | { readonly type: 'block' }
  | { readonly type: 'delay'; readonly delayMs: number }
  /** Drops this fraction of the frames, from 0 to 1. */
  | { readonly type: 'drop'; readonly rate: number };

export type LinkDirection = 'in' | 'out' | 'both';

export const MAX_DELAY_MS = 60_000;
/** Delayed frames are kept in memory. Beyond this size they are dropped, as on a real link. */
const MAX_DELAYED_BYTES = 16 * 1024 * 1024;

/** One direction of one link. */
export class FaultyLink {
  #fault: LinkFault = { type: 'clear' };
  #delayedBytes = 0;
  readonly #timers = new Set<NodeJS.Timeout>();
  readonly #random: () => number;

  constructor(random: () => number) {
    this.#random = random;
  }

  get fault(): LinkFault {
    return this.#fault;
  }

  setFault(fault: LinkFault): void {
    if (fault.type === 'delay') assert(fault.delayMs >= 0 && fault.delayMs <= MAX_DELAY_MS, 'the delay is bounded');
    if (fault.type === 'drop') assert(fault.rate >= 0 && fault.rate <= 1, 'a rate is between 0 and 1');
    this.#fault = fault;
    if (fault.type === 'block') this.close();
  }

  /** Delivers a frame now or later. Returns false if it is dropped. */
  forward(sizeBytes: number, deliver: () => void): boolean {
    const fault = this.#fault;
    switch (fault.type) {
      case 'clear':
        deliver();
        return true;
      case 'block':
        return false;
      case 'drop':
        if (this.#random() < fault.rate) return false;
        deliver();
        return true;
      case 'delay':
        return this.#delay(fault.delayMs, sizeBytes, deliver);
    }
  }

  /** Drops all delayed frames. */
  close(): void {
    for (const timer of this.#timers) clearTimeout(timer);
    this.#timers.clear();
    this.#delayedBytes = 0;
  }

  #delay(delayMs: number, sizeBytes: number, deliver: () => void): boolean {
    if (this.#delayedBytes + sizeBytes > MAX_DELAYED_BYTES) return false;
    this.#delayedBytes += sizeBytes;
    const timer = setTimeout(() => {
      this.#timers.delete(timer);
      this.#delayedBytes -= sizeBytes;
      deliver();
    }, delayMs);
    this.#timers.add(timer);
    return true;
  }
}

/** A fault in the link between a member and a peer. */
export interface LinkRule {
  /** Name of a member, or '*' for all peers. */
  readonly peer: string;
  readonly direction: 'in' | 'out' | 'both';
  /** The mode `lie` makes the member send Byzantine messages to all peers, which only PBFT tolerates. The mode `break` cuts the direct connections in both directions, so that tunnels replace them. */
  readonly mode: 'block' | 'break' | 'delay' | 'drop' | 'lie' | 'clear';
  readonly delayMs?: number;
  /** Fraction of messages to drop, from 0 to 1. */
  readonly dropRate?: number;
  /** The Byzantine fault to inject in the mode `lie`. */
  readonly lie?: ByzantineFault;
}

/** Applies link faults. A member exposes this interface to its clients only if fault injection is enabled. */
export interface Faults {
  apply(rules: readonly LinkRule[]): void;
  /** The current faults, such as `m2 out block`. This is a wire format: `/polder/status` serves it to programs. */
  list(): readonly string[];
}
