import {
  checkArgument,
  createValidator,
  describeArgument,
  FUNCTION,
  fields,
  looseFields,
  orNull,
  STRING,
} from '../../base/argument-checks.ts';
import { PolderError } from '../../base/error.ts';
import { isMemberId } from '../member-id.ts';
import { printAs } from '../printing.ts';
import { CLOCK_VALIDATOR, VectorClock } from '../vector-clock.ts';
import { type ClockInput, type EventKind, type LoggedEvent, reviveClock } from './event.ts';

const OPTIONS_VALIDATOR = looseFields({ process: STRING, sink: FUNCTION }, 'process', 'sink');
const DETAILS_VALIDATOR = fields<EventDetails>({
  key: orNull(STRING),
  data: createValidator(survivesJson, 'a JSON value, without maps and sets'),
});
const CLOCK_OR_NULL = orNull(CLOCK_VALIDATOR);

export interface EventRecorderOptions {
  /**
   * The process's name in vector clocks, without white space. A restarted process has lost its event counter and needs a new
   * name, such as `orders#2`.
   */
  readonly process: string;
  /**
   * Called with each event before its clock can be sent, so that no message refers to an event missing from the log.
   */
  readonly sink: (event: LoggedEvent) => void;
}

export interface EventDetails {
  /** Identifies the data that the event accesses. Concurrent events with the same key count as a race. */
  readonly key?: string;
  /** A JSON value, of which the event keeps a copy. */
  readonly data?: unknown;
}

/** Keeps the vector clock of one process and records its events. */
export class EventRecorder {
  readonly process: string;
  readonly #sink: (event: LoggedEvent) => void;
  #clock: VectorClock = VectorClock.empty;

  /**
   * Throws `InvalidProcessName`.
   *
   * @param options The process's name, and the callback that receives its events.
   */
  constructor(options: EventRecorderOptions) {
    checkArgument(
      OPTIONS_VALIDATOR,
      options,
      'options',
      "new EventRecorder({ process: 'alice', sink: (event) => events.push(event) })",
    );
    checkProcessName(options.process);
    this.process = options.process;
    this.#sink = options.sink;
  }

  /** The clock of the last event. */
  get clock(): VectorClock {
    return this.#clock;
  }

  local(text: string, details: EventDetails = {}): LoggedEvent {
    return this.#record('local', this.#clock, text, details);
  }

  /** Records a send event. Add its clock to the message with `injectClock`. */
  send(text: string, details: EventDetails = {}): LoggedEvent {
    return this.#record('send', this.#clock, text, details);
  }

  /**
   * Records a receive event. `received` is the sender's clock, and is null if the message has no clock. Throws
   * `ForgottenPast` if that clock is ahead of this process's own event count, and `ClockLimit` if the merged clock
   * is too large. Nothing is recorded if the call throws.
   */
  receive(received: ClockInput | null, text: string, details: EventDetails = {}): LoggedEvent {
    const senderClock = received && reviveClock(received);
    checkArgument(CLOCK_OR_NULL, senderClock, 'the received clock', "recorder.receive(sent.clock, 'gets the order')");
    if (senderClock === null) return this.#record('receive', this.#clock, text, details);
    const [claimedCount, recordedCount] = [senderClock.get(this.process), this.#clock.get(this.process)];
    if (claimedCount > recordedCount) {
      throw new PolderError(
        'ForgottenPast',
        `a received clock covers event ${claimedCount} of ${this.process}, which has recorded ${recordedCount} events: a restarted process needs a new name`,
      );
    }
    return this.#record('receive', this.#clock.merge(senderClock), text, details);
  }

  #record(kind: EventKind, previousClock: VectorClock, text: string, details: EventDetails): LoggedEvent {
    checkEvent(text, details);
    const clock = previousClock.tick(this.process);
    const data = details.data === undefined ? null : { data: JSON.parse(JSON.stringify(details.data)) as unknown };
    const event: LoggedEvent = { process: this.process, clock, kind, key: details.key ?? null, text, ...data };
    this.#sink(event);
    this.#clock = clock;
    return event;
  }

  toJSON(): Pick<LoggedEvent, 'process' | 'clock'> {
    return { process: this.process, clock: this.#clock };
  }

  static {
    printAs(this, (recorder) => recorder.toJSON());
  }
}

function survivesJson(value: unknown): boolean {
  let hasCollection = false;
  try {
    const json = JSON.stringify(value, (_, part: unknown) => {
      hasCollection ||= part instanceof Map || part instanceof Set;
      return part;
    });
    return json !== undefined && !hasCollection;
  } catch {
    return false;
  }
}

/** Checks the arguments that describe an event. Throws `InvalidArgument`. */
export function checkEvent(text: string, details: EventDetails = {}): void {
  const usage =
    "a description and optional details, as in local('charges the card', { key: 'order 17', data: { cents: 250 } })";
  checkArgument(STRING, text, 'text', usage);
  checkArgument(DETAILS_VALIDATOR, details, 'details', usage);
}

/** Throws `InvalidProcessName`. White space is not allowed, because log files use it to delimit the name. */
export function checkProcessName(process: string): void {
  if (isMemberId(process) && !/\s/.test(process)) return;
  throw new PolderError(
    'InvalidProcessName',
    `The process name must be a string of 1 to 255 bytes without white space, such as "orders", but is ${describeArgument(process)}.`,
  );
}
