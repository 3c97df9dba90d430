/** Keeps other web sites away from the page, although the browser of somebody who may use it sends their requests. */
import type { IncomingMessage } from 'node:http';
import { isIP } from 'node:net';
import { misused } from '../support/error.ts';

export class Guard {
  /** Names that the program has given, with their ports. */
  readonly #hosts: readonly URL[];

  constructor(hosts: readonly string[] = []) {
    const parsed = Array.isArray(hosts) ? hosts.map(parsedHost) : [null];
    if (parsed.includes(null)) {
      throw misused("The option hosts of queuePage is wrong. Give names such as ['admin.example.com', 'ops:8080'].");
    }
    this.#hosts = parsed as URL[];
  }

  /** Returns why the request is refused, or null. */
  refusal(request: IncomingMessage, isChange: boolean): string | null {
    const host = parsedHost(request.headers.host ?? request.headers[':authority']);
    if (host === null || !this.#isOwn(host, request)) {
      return 'The page does not answer under this host name. If the name is yours, add it to the option hosts of queuePage.';
    }
    if (isChange && !this.#comesFromPage(host, request)) {
      return "The request did not come from the page's own buttons, so nothing was changed.";
    }
    return null;
  }

  /** A site can let its own name point to this server (DNS rebinding), but not an address, and it cannot have the certificate. */
  #isOwn({ hostname }: URL, { socket }: IncomingMessage): boolean {
    const isTls = 'encrypted' in socket && socket.encrypted === true;
    const isAddress = hostname === 'localhost' || isIP(hostname.replace(/^\[|\]$/g, '')) !== 0;
    return isTls || isAddress || this.#hosts.some((own) => own.hostname === hostname);
  }

  /** Pages cannot set either header. Browsers send the first one only over HTTPS and to loopback. */
  #comesFromPage(host: URL, { headers }: IncomingMessage): boolean {
    const site = headers['sec-fetch-site'];
    if (site !== undefined) return site === 'same-origin';
    const origin = parsedHost(headers.origin?.replace(/^https?:\/\//, ''));
    // A proxy may have replaced the host.
    return headers.origin !== 'null' && [host, ...this.#hosts].some((own) => own.host === origin?.host);
  }
}

/** Returns null unless `text` is a name or an address, with or without a port. */
function parsedHost(text: unknown): URL | null {
  return typeof text === 'string' && !/[/\\@?#*]/.test(text) ? URL.parse(`http://${text}`) : null;
}
