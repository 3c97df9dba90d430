import { ByteReader, encodeToBytes, text, utf8 } from '../../../base/bytes.ts';
import type { Service } from '../../../consensus/pbft/index.ts';
import type { ClientResponse, Json } from '../../simulation/protocol.ts';
import type { ClientOperation } from '../../simulation/workloads/workload.ts';

/** The result of a failed operation. */
const FAILED = 'fail';

/** The state machine that simulated PBFT members replicate: a map of registers. */
export class RegisterStore implements Service {
  #values = new Map<string, string>();

  /** Executes an operation. Malformed operations fail, because a client may send anything. */
  execute(operation: Uint8Array): Uint8Array {
    const decoded = decodeOperation(operation);
    return utf8(decoded === null ? FAILED : this.#perform(decoded));
  }

  snapshot(): Uint8Array {
    const keys = [...this.#values.keys()].sort();
    return encodeToBytes((writer) => {
      writer.varint(keys.length);
      for (const key of keys) {
        writer.string(key);
        writer.string(this.#values.get(key) as string);
      }
    });
  }

  install(snapshot: Uint8Array): void {
    const reader = new ByteReader(snapshot);
    this.#values = new Map();
    for (let remaining = reader.varint(); remaining > 0; remaining--)
      this.#values.set(reader.string(), reader.string());
  }

  #perform({ f, key, value }: ClientOperation): string {
    const oldValue = this.#values.get(key) ?? 'null';
    if (f === 'read') return oldValue;
    const [expected, next] = f === 'cas' && Array.isArray(value) ? value : [null, value];
    if (f === 'cas' && JSON.stringify(expected) !== oldValue) return FAILED;
    this.#values.set(key, JSON.stringify(next));
    return JSON.stringify(value);
  }
}

export function encodeOperation(operation: ClientOperation): Uint8Array {
  return utf8(JSON.stringify(operation));
}

/** Decodes the members' result into a client's response. */
export function decodeResult(result: Uint8Array): ClientResponse {
  const resultText = text(result);
  return resultText === FAILED
    ? { completion: 'fail', value: null }
    : { completion: 'ok', value: JSON.parse(resultText) as Json };
}

export function decodeOperation(operation: Uint8Array): ClientOperation | null {
  try {
    const parsed = JSON.parse(text(operation)) as Partial<ClientOperation> | null;
    const isValid = typeof parsed?.f === 'string' && typeof parsed.key === 'string' && parsed.value !== undefined;
    return isValid ? (parsed as ClientOperation) : null;
  } catch {
    return null;
  }
}
