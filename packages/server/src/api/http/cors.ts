/**
 * CORS and DNS rebinding protection. A web page must not gain access to a store merely because the visitor's browser
 * can reach the store.
 */
import { isIP } from 'node:net';
import { GrpcCode, GrpcError } from '@polder/client/internal/grpc/status';
import { PolderError } from '@polder/core/internal';
import { isEncrypted } from '../../transport/tls/node-tls.ts';
import type { HttpRequest, HttpResponse } from './exchange.ts';

/** The origins and hosts that the operator allows. */
export interface CorsRules {
  /** Origins such as `https://console.example`; `*` allows all. */
  readonly origins: ReadonlySet<string>;
  /** Host names by which clients may address this member over plain HTTP. Default: all. */
  readonly hosts?: ReadonlySet<string> | undefined;
}

export const NO_CORS: CorsRules = { origins: new Set() };

/** Returns the origin as browsers serialize it, without a default port, or null if the string is not an origin. */
export function parseOrigin(text: string): string | null {
  if (text === '*') return text;
  return /^https?:\/\/[^/?#@*\\]+$/i.test(text) && URL.canParse(text) ? new URL(text).origin : null;
}

/** Matches private host names, which an outside attacker cannot point at this machine. */
const PRIVATE_NAME = /^[^.]+$|\.(local|localhost|internal|svc|lan|test|home\.arpa)$/i;

/**
 * Returns an error if the request's `Origin` is not allowed, or else null. Only browsers send this header, and a page
 * cannot omit it from writes or cross-origin requests.
 */
export function checkOrigin({ headers: { origin } }: HttpRequest, { origins }: CorsRules): GrpcError | null {
  if (origin === undefined || origins.has(origin) || origins.has('*')) return null;
  return new GrpcError(
    GrpcCode.permissionDenied,
    'Requests from web pages are not allowed. Do not send the Origin header.',
  );
}

/** Sets the CORS headers, as etcd does. If the request is a preflight, responds to it and returns true. */
export function handleCors({ headers, method }: HttpRequest, response: HttpResponse, rules: CorsRules): boolean {
  if (headers.origin === undefined) return false;
  response.setHeader('access-control-allow-headers', 'accept, content-type, authorization');
  response.setHeader('access-control-allow-methods', 'POST, GET, OPTIONS, PUT, DELETE');
  response.setHeader('access-control-allow-origin', rules.origins.has('*') ? '*' : headers.origin);
  response.setHeader('vary', 'origin');
  if (method !== 'OPTIONS') return false;
  response.setHeader('content-length', 0);
  response.end();
  return true;
}

/**
 * Guards against DNS rebinding, in which an attacker points a web page's host name at this member. The browser then
 * treats the member as same-origin: the page can read responses, and its GET requests have no `Origin`.
 * Returns an error if the request's host name could be used for this attack, or else null. The hosts in `memberUrls`
 * are always allowed. TLS requests are always allowed too, because the certificate prevents the attack.
 */
export function checkDnsRebinding({ headers, socket }: HttpRequest, memberUrls: readonly string[]): GrpcError | null {
  if (isEncrypted(socket)) return null;
  const host = parseHost(`http://${headers.host ?? ''}`);
  if (host === '' || isIP(host) !== 0 || PRIVATE_NAME.test(host) || memberUrls.some((url) => parseHost(url) === host))
    return null;
  const text = `${host} is rejected to prevent DNS rebinding. Use the member's IP address, a host name from the cluster's configuration, or TLS.`;
  return new GrpcError(GrpcCode.permissionDenied, text);
}

/**
 * Normalizes the allowed hosts for `isHostAllowed`: converts them to lower case, and strips spaces, scheme and port.
 * Throws `InvalidOptions` for an entry that no request could match.
 */
export function normalizeHosts(rules: CorsRules): CorsRules {
  if (rules.hosts === undefined) return rules;
  const entries = [...rules.hosts].map((entry) => entry.trim());
  // Ignore empty entries, such as one after a trailing comma. If all entries are empty, keep them so that validation
  // fails. Dropping them would leave an empty list, which allows every host.
  const keptEntries = entries.some((entry) => entry !== '') ? entries.filter((entry) => entry !== '') : entries;
  return { ...rules, hosts: new Set(keptEntries.map(normalizeHost)) };
}

function normalizeHost(entry: string): string {
  if (entry === '*') return entry;
  const authority = isIP(entry) === 6 ? `[${entry}]` : entry.replace(/^https?:\/\/|\/$/gi, '');
  const host = /[*/\\?#@,\s]/.test(authority) ? '' : parseHost(`http://${authority}`);
  if (host !== '') return host;
  throw new PolderError(
    'InvalidOptions',
    `Invalid host ${JSON.stringify(entry)} in hostWhitelist (--host-whitelist). List each name, such as db1.example, or use "*" alone for all. The member was not started.`,
  );
}

/** Returns whether the operator allows the host name of the request, as with etcd's `--host-whitelist`. */
export function isHostAllowed({ headers, socket }: HttpRequest, { hosts }: CorsRules): boolean {
  if (hosts === undefined || hosts.size === 0 || hosts.has('*') || isEncrypted(socket)) return true;
  return hosts.has(parseHost(`http://${headers.host ?? ''}`));
}

/** Returns '' if there is no valid host. */
function parseHost(url: string): string {
  return URL.canParse(url) ? new URL(url).hostname.replace(/^\[|\]$|\.$/g, '') : '';
}
