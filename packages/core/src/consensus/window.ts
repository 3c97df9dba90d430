import { type FieldSerializer, list, record, SerializableState, varint } from './codecs.ts';
import type { Entry } from './replica.ts';

const MAX_IN_FLIGHT_MESSAGES = 64;
const MAX_IN_FLIGHT_BYTES = 4 * 1024 * 1024;

interface InFlightMessage {
  readonly lastIndex: number;
  readonly bytes: number;
}

const inFlightMessageCodec = record<InFlightMessage>({ lastIndex: varint, bytes: varint });

export function commandBytes(entries: readonly Pick<Entry, 'command'>[]): number {
  return entries.reduce((sum, entry) => sum + entry.command.length, 0);
}

/** Flow control for one peer. Limits the number and total size of the leader's unacknowledged messages. */
export class SendWindow extends SerializableState {
  #inFlight: InFlightMessage[] = [];
  #bytes = 0;

  get isEmpty(): boolean {
    return this.#inFlight.length === 0;
  }

  get bytes(): number {
    return this.#bytes;
  }

  get isOpen(): boolean {
    return this.#inFlight.length < MAX_IN_FLIGHT_MESSAGES && this.#bytes < MAX_IN_FLIGHT_BYTES;
  }

  onSent(lastIndex: number, bytes: number): void {
    this.#inFlight.push({ lastIndex, bytes });
    this.#bytes += bytes;
  }

  onAcknowledged(index: number): void {
    while (this.#inFlight[0] !== undefined && this.#inFlight[0].lastIndex <= index) {
      this.#bytes -= this.#inFlight.shift()?.bytes ?? 0;
    }
  }

  clear(): void {
    this.#inFlight = [];
    this.#bytes = 0;
  }

  /** Saves or restores this object's state: `field` serializes or deserializes each field. */
  serializeFields(field: FieldSerializer): void {
    this.#inFlight = field(list(inFlightMessageCodec), this.#inFlight);
    this.#bytes = field(varint, this.#bytes);
  }
}
