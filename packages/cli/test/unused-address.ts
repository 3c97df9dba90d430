import { freePort } from '@polder/test-support/ports';

/** Returns a loopback address on which nothing listens. */
export async function unusedAddress(): Promise<string> {
  return `127.0.0.1:${await freePort()}`;
}
