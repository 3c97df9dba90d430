/** Requests as bytes, so that the loader has little to do beside what it loads. */

/** Of one kind; only the digits of the key differ. */
export interface Requests {
  readonly path: string;
  /** The answer of one that found what it asked for has at least so many. */
  readonly minResponseBytes: number;
  /** The same memory each time: to be sent, or copied, before the next one. */
  readonly at: (number: number) => Uint8Array;
}

const KEY_DIGITS = 10;

/** A key under `prefix`, whose digits `template` changes. */
export function keyUnder(prefix: string): string {
  return prefix + '0'.repeat(KEY_DIGITS);
}

/** `message` with the number's digits in the place of those of `key`, which it holds. */
export function template(message: Buffer, key: string): Requests['at'] {
  const digits = message.indexOf(key) + key.length - KEY_DIGITS;
  return (number) => {
    let left = number;
    for (let at = digits + KEY_DIGITS - 1; at >= digits; at--) {
      message[at] = 0x30 + (left % 10);
      left = Math.floor(left / 10);
    }
    return message;
  };
}
