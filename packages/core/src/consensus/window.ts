import { type FieldSerializer, list, record, SerializableState, varint } from './codecs.ts';
import { CongestionWindow, type WindowContext } from './congestion-window.ts';
import type { Entry } from './replica.ts';
import type { ReplicaContext } from './replica-context.ts';

const MAX_IN_FLIGHT_MESSAGES = 64;
const MAX_IN_FLIGHT_BYTES = 4 * 1024 * 1024;
/** A read at a follower waits behind the queue twice. */
const QUEUE_FRACTION = 1 / 2;

export type SendWindowContext = WindowContext & Pick<ReplicaContext<never>, 'ackBaseDelayUs'>;

interface InFlightMessage {
  readonly lastIndex: number;
  readonly bytes: number;
  readonly aheadBytes: number;
  readonly sentAtUs: number;
}

const inFlightMessageCodec = record<InFlightMessage>({
  lastIndex: varint,
  bytes: varint,
  aheadBytes: varint,
  sentAtUs: varint,
});

export function commandBytes(entries: readonly Pick<Entry, 'command'>[]): number {
  return entries.reduce((sum, entry) => sum + entry.command.length, 0);
}

/** Flow control for one peer. Limits the number and total size of the leader's unacknowledged messages. */
export class SendWindow extends SerializableState {
  #inFlight: InFlightMessage[] = [];
  #bytes = 0;
  /** The messages in flight at the last rewind. An acknowledgement may be for them instead of their copies. */
  #rewound: InFlightMessage[] = [];
  readonly #context: SendWindowContext;
  readonly congestion: CongestionWindow;

  constructor(context: SendWindowContext) {
    super();
    this.#context = context;
    this.congestion = new CongestionWindow(context, MAX_IN_FLIGHT_BYTES, () => QUEUE_FRACTION);
  }

  get isEmpty(): boolean {
    return this.#inFlight.length === 0;
  }

  get bytes(): number {
    return this.#bytes;
  }

  get isOpen(): boolean {
    return (
      this.#inFlight.length < MAX_IN_FLIGHT_MESSAGES &&
      this.#bytes < this.congestion.getBytesSince(this.#inFlight[0]?.sentAtUs)
    );
  }

  onSent(lastIndex: number, bytes: number): void {
    while ((this.#rewound[0]?.lastIndex ?? lastIndex) < lastIndex) this.#rewound.shift();
    const sentAtUs = this.#rewound[0]?.sentAtUs ?? this.#context.nowUs;
    this.#inFlight.push({ lastIndex, bytes, aheadBytes: this.#bytes, sentAtUs });
    this.#bytes += bytes;
  }

  onAcknowledged(index: number): void {
    while (this.#inFlight[0] !== undefined && this.#inFlight[0].lastIndex <= index) {
      const { bytes, aheadBytes, sentAtUs } = this.#inFlight[0];
      this.#inFlight.shift();
      this.#bytes -= bytes;
      this.congestion.onAcknowledged({ sentAtUs, bytes, flightBytes: aheadBytes + bytes, otherBytes: aheadBytes });
      this.#context.ackBaseDelayUs = this.congestion.baseDelayUs;
    }
  }

  /** Forgets the messages in flight, because their entries will be retransmitted. */
  rewind(): void {
    const inFlight = this.#inFlight;
    this.clear();
    this.#rewound = inFlight;
  }

  clear(): void {
    this.#inFlight = [];
    this.#rewound = [];
    this.#bytes = 0;
  }

  /** Saves or restores this object's state: `field` serializes or deserializes each field. */
  serializeFields(field: FieldSerializer): void {
    this.#inFlight = field(list(inFlightMessageCodec), this.#inFlight);
    this.#bytes = field(varint, this.#bytes);
    this.#rewound = field(list(inFlightMessageCodec), this.#rewound);
    this.congestion.serializeFields(field);
  }
}
