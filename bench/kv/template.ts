/** Pre-encoded requests, which keep the load generator's CPU use low. */

/** Requests of one kind, which differ only in the digits of the key. */
export interface RequestTemplate {
  readonly path: string;
  /** Minimum size of a valid response. For a read, a smaller response means that the key was not found. */
  readonly minResponseBytes: number;
  /** Returns the request for a key number. The buffer is reused, so send or copy it before the next call. */
  readonly buildRequest: (keyIndex: number) => Uint8Array;
}

const KEY_DIGITS = 10;

/** Returns a placeholder key: `prefix` followed by zeros, which are later overwritten with the key number. */
export function placeholderKey(prefix: string): string {
  return prefix + '0'.repeat(KEY_DIGITS);
}

/** Returns a function that writes a number over the digits of `key` in `message`. */
export function createRequestBuilder(message: Buffer, key: string): RequestTemplate['buildRequest'] {
  const digitsOffset = message.indexOf(key) + key.length - KEY_DIGITS;
  return (keyIndex) => {
    let remaining = keyIndex;
    for (let offset = digitsOffset + KEY_DIGITS - 1; offset >= digitsOffset; offset--) {
      message[offset] = 0x30 + (remaining % 10);
      remaining = Math.floor(remaining / 10);
    }
    return message;
  };
}
