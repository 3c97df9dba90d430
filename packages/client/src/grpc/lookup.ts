/**
 * Name lookups for all connections of clients and members. Node runs only two lookups at a time and can cancel none, so
 * one for each attempt to connect would hold up the whole process while a name server is down.
 */
import dns, { type LookupAddress } from 'node:dns';
import type { LookupFunction } from 'node:net';

/** A dead name server costs 5 s for each search domain. */
const LOOKUP_TIMEOUT_MS = 60_000;

const pendingByHost = new Map<string, Promise<LookupAddress[]>>();

/** Joins the pending lookup of this name, or starts one. No answer is cached, because addresses change. */
export function resolveHost(host: string): Promise<LookupAddress[]> {
  const pending = pendingByHost.get(host) ?? startLookup(host).finally(() => pendingByHost.delete(host));
  pendingByHost.set(host, pending);
  return pending;
}

function startLookup(host: string): Promise<LookupAddress[]> {
  return new Promise((resolve, reject) => {
    const onTimeout = (): void => reject(Object.assign(new Error('no name server answers'), { code: 'EAI_AGAIN' }));
    const timer = setTimeout(onTimeout, LOOKUP_TIMEOUT_MS).unref();
    // These are the hints of `net.connect`.
    dns.lookup(host, { all: true, hints: process.platform === 'win32' ? 0 : dns.ADDRCONFIG }, (error, addresses) => {
      clearTimeout(timer);
      if (error) reject(error);
      else resolve(addresses);
    });
  });
}

/** `resolveHost` as a socket's option `lookup`. The socket's other time limits must start after it. */
export const lookup: LookupFunction = (host, { all }, callback) => {
  resolveHost(host).then(
    (found) => (all === true ? callback(null, found) : callback(null, found[0]?.address ?? '', found[0]?.family)),
    (error: Error) => callback(error, []),
  );
};
