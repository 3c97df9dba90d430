/**
 * Some of a run's events, such as those that one process has seen. Their clocks are renumbered to count only events of
 * the view. That preserves the causal order, and gives a log without gaps, on which every query works.
 */
import { VectorClock } from '../vector-clock.ts';
import type { LoggedEvent } from './event.ts';

export class PartialView {
  /** The events with their real clocks, without duplicates. */
  readonly events: readonly LoggedEvent[];
  /** For each process, the real numbers of its events in ascending order. */
  readonly #numbers = new Map<string, number[]>();

  constructor(events: readonly LoggedEvent[]) {
    const identify = ({ process, clock, text }: LoggedEvent): string => `${process} ${clock.toString()} ${text}`;
    this.events = [...new Map(events.map((event) => [identify(event), event])).values()];
    for (const { process, clock } of this.events) {
      const numbers = this.#numbers.get(process) ?? [];
      numbers.push(clock.get(process));
      this.#numbers.set(process, numbers);
    }
    for (const numbers of this.#numbers.values()) numbers.sort((a, b) => a - b);
  }

  renumber(clock: VectorClock): VectorClock {
    return VectorClock.from(clock.entries().map(([process, count]) => [process, this.#countUpTo(process, count)]));
  }

  #countUpTo(process: string, count: number): number {
    const numbers = this.#numbers.get(process) ?? [];
    let [low, high] = [0, numbers.length];
    while (low < high) {
      const middle = (low + high) >>> 1;
      if ((numbers[middle] as number) <= count) low = middle + 1;
      else high = middle;
    }
    return low;
  }
}
