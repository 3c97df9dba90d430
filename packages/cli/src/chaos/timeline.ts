/**
 * Records the run as an event log with vector clocks, which `polder lab` can draw and `polder trace` can query. Each
 * member has a lane in the log. The lane `faults` represents the fault injector (this process). It receives an
 * event whenever a member starts serving or becomes leader.
 */
import { EventRecorder, type LoggedEvent, VectorClock, writeShiViz } from '@polder/core/clocks';

const FAULTS_LANE = 'faults';
const CLIENTS_LANE = 'clients';
/** Shorter gaps between successful operations do not count as an outage. */
const MIN_OUTAGE_MS = 1_000;
const POLL_MS = 200;

export class Timeline {
  #startedMs: number | null = null;
  readonly #events: LoggedEvent[] = [];
  readonly #lanes = new Map<string, EventRecorder>();
  #receivedClock = VectorClock.empty;

  /** The time since `start`, as text. */
  get elapsedText(): string {
    return this.#startedMs === null ? 'before' : `${((performance.now() - this.#startedMs) / 1_000).toFixed(1)} s`;
  }

  start(): void {
    this.#startedMs = performance.now();
  }

  /** `member` is given if the fault targets exactly one member. */
  recordFault(text: string, member?: string): void {
    const { clock } = this.#getLane(FAULTS_LANE).receive(this.#receivedClock, `${this.elapsedText}: ${text}`);
    if (member !== undefined) this.#getLane(member).receive(clock, `${this.elapsedText}: ${text}`);
  }

  recordMemberEvent(name: string, text: string): void {
    this.#mergeClock(this.#getLane(name).send(`${this.elapsedText}: ${text}`));
  }

  /**
   * Records the start and end of each outage, until the signal aborts. `countSuccesses` returns the number of
   * successful operations so far.
   */
  monitorOutages(countSuccesses: () => number, signal: AbortSignal): void {
    let [lastCount, lastSuccessMs, isOutage] = [countSuccesses(), performance.now(), false];
    const timer = setInterval(() => {
      const [count, nowMs] = [countSuccesses(), performance.now()];
      const gapMs = nowMs - lastSuccessMs;
      if (count > lastCount) {
        if (isOutage) this.#recordClientEvent(`outage ended after ${(gapMs / 1_000).toFixed(1)} s`);
        [lastCount, lastSuccessMs, isOutage] = [count, nowMs, false];
      } else if (!isOutage && gapMs > MIN_OUTAGE_MS) {
        isOutage = true;
        this.#recordClientEvent('outage: no request succeeds');
      }
    }, POLL_MS);
    signal.addEventListener('abort', () => clearInterval(timer), { once: true });
  }

  format(): string {
    return writeShiViz([{ label: '', events: this.#events }]);
  }

  /** The clients run in this process, so their events are causally after the faults injected so far. */
  #recordClientEvent(text: string): void {
    this.#mergeClock(
      this.#getLane(CLIENTS_LANE).receive(this.#getLane(FAULTS_LANE).clock, `${this.elapsedText}: ${text}`),
    );
  }

  #mergeClock({ clock }: LoggedEvent): void {
    this.#receivedClock = this.#receivedClock.merge(clock);
  }

  #getLane(name: string): EventRecorder {
    const existing = this.#lanes.get(name);
    if (existing !== undefined) return existing;
    const recorder = new EventRecorder({ process: name, sink: (event) => this.#events.push(event) });
    this.#lanes.set(name, recorder);
    return recorder;
  }
}
