import { freePort } from '@polder/test-support/ports';

/** Returns an address on loopback where nobody listens. */
export async function addressOfNobody(): Promise<string> {
  return `127.0.0.1:${await freePort()}`;
}
