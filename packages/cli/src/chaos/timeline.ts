/**
 * Records the run as an event log with vector clocks, which the lab draws and `polder trace` queries. The lane `faults`
 * is this process. It receives an event when a member starts serving or becomes leader.
 */
import { EventRecorder, type LoggedEvent, VectorClock, writeShiViz } from '@polder/core/clocks';

const FAULTS = 'faults';
const CLIENTS = 'clients';
/** Shorter gaps between successful operations do not count as an outage. */
const OUTAGE_MS = 1_000;
const POLL_MS = 200;

export class Timeline {
  #startedMs: number | null = null;
  readonly #events: LoggedEvent[] = [];
  readonly #lanes = new Map<string, EventRecorder>();
  #receivedClock = VectorClock.empty;

  /** The time since `begin`, as text. */
  get now(): string {
    return this.#startedMs === null ? 'before' : `${((performance.now() - this.#startedMs) / 1_000).toFixed(1)} s`;
  }

  begin(): void {
    this.#startedMs = performance.now();
  }

  /** `member` is the target of the fault, if it has exactly one. */
  fault(text: string, member?: string): void {
    const { clock } = this.#lane(FAULTS).receive(this.#receivedClock, `${this.now}: ${text}`);
    if (member !== undefined) this.#lane(member).receive(clock, `${this.now}: ${text}`);
  }

  member(name: string, text: string): void {
    this.#mergeClock(this.#lane(name).send(`${this.now}: ${text}`));
  }

  /**
   * Records the start and end of each outage, until the signal aborts. `successes` returns the number of successful
   * operations so far.
   */
  watchClients(successes: () => number, signal: AbortSignal): void {
    let [seen, lastMs, isOutage] = [successes(), performance.now(), false];
    const timer = setInterval(() => {
      const [count, nowMs] = [successes(), performance.now()];
      const gapMs = nowMs - lastMs;
      if (count > seen) {
        if (isOutage) this.#onClients(`get answers again, after ${(gapMs / 1_000).toFixed(1)} s`);
        [seen, lastMs, isOutage] = [count, nowMs, false];
      } else if (!isOutage && gapMs > OUTAGE_MS) {
        isOutage = true;
        this.#onClients('get no answers');
      }
    }, POLL_MS);
    signal.addEventListener('abort', () => clearInterval(timer), { once: true });
  }

  format(): string {
    return writeShiViz([{ label: '', events: this.#events }]);
  }

  /** The clients run in this process, so their events are causally after the faults injected so far. */
  #onClients(text: string): void {
    this.#mergeClock(this.#lane(CLIENTS).receive(this.#lane(FAULTS).clock, `${this.now}: ${text}`));
  }

  #mergeClock({ clock }: LoggedEvent): void {
    this.#receivedClock = this.#receivedClock.merge(clock);
  }

  #lane(name: string): EventRecorder {
    const known = this.#lanes.get(name);
    if (known !== undefined) return known;
    const recorder = new EventRecorder({ process: name, sink: (event) => this.#events.push(event) });
    this.#lanes.set(name, recorder);
    return recorder;
  }
}
