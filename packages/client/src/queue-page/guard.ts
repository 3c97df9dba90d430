/** Protects the queue dashboard against cross-site request forgery (CSRF) and DNS rebinding. */
import type { IncomingMessage } from 'node:http';
import { isIP } from 'node:net';
import { misuseError } from '../support/error.ts';

export class RequestGuard {
  /** The host names from `options.hosts`, with their ports if given. */
  readonly #trustedHosts: readonly URL[];

  constructor(hosts: readonly string[] = []) {
    const parsed = Array.isArray(hosts) ? hosts.map(parseHost) : [null];
    if (parsed.includes(null)) {
      throw misuseError(
        "The option hosts of queuePage is invalid. Use names such as ['admin.example.com', 'ops:8080'].",
      );
    }
    this.#trustedHosts = parsed as URL[];
  }

  /** Returns why the request is rejected, or null. */
  findRejectionReason(request: IncomingMessage, isMutation: boolean): string | null {
    const host = parseHost(request.headers.host ?? request.headers[':authority']);
    if (host === null || !this.#isTrustedHost(host, request)) {
      return 'This host name is not allowed. If you trust it, add it to the option hosts of queuePage.';
    }
    if (isMutation && !this.#isSameOrigin(host, request)) {
      return 'The request is cross-origin, so nothing was changed.';
    }
    return null;
  }

  /**
   * Guards against DNS rebinding, in which an attacker points a domain name at this server. IP addresses and TLS
   * connections are immune, so they are always trusted.
   */
  #isTrustedHost({ hostname }: URL, { socket }: IncomingMessage): boolean {
    const isTls = 'encrypted' in socket && socket.encrypted === true;
    const isIpOrLocalhost = hostname === 'localhost' || isIP(hostname.replace(/^\[|\]$/g, '')) !== 0;
    return isTls || isIpOrLocalhost || this.#trustedHosts.some((trustedHost) => trustedHost.hostname === hostname);
  }

  /**
   * Checks the `Sec-Fetch-Site` header, or else `Origin`. Scripts cannot set either. The fallback is needed because
   * browsers send `Sec-Fetch-Site` only to HTTPS and loopback URLs.
   */
  #isSameOrigin(host: URL, { headers }: IncomingMessage): boolean {
    const site = headers['sec-fetch-site'];
    if (site !== undefined) return site === 'same-origin';
    const origin = parseHost(headers.origin?.replace(/^https?:\/\//, ''));
    // Accept the configured hosts too, because a proxy may have rewritten the Host header.
    return (
      headers.origin !== 'null' &&
      [host, ...this.#trustedHosts].some((trustedHost) => trustedHost.host === origin?.host)
    );
  }
}

/** Returns null unless `text` is a name or an address, with or without a port. */
function parseHost(text: unknown): URL | null {
  return typeof text === 'string' && !/[/\\@?#*]/.test(text) ? URL.parse(`http://${text}`) : null;
}
