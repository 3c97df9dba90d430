/** Parses listen URLs in etcd's format, such as `http://0.0.0.0:2379`. */
import { createValidator, type Validator } from './arguments.ts';

export interface ListenAddress {
  readonly scheme: 'http' | 'https';
  readonly host: string;
  readonly port: number;
}

/** Returns null if the string is not a valid listen URL. */
export function parseListenUrl(url: string): ListenAddress | null {
  const [, scheme = '', host = '', port] = /^(https?):\/\/(\[[\da-fA-F:.]+\]|[^/?#@:]+):(\d{1,5})\/?$/.exec(url) ?? [];
  if (port === undefined || Number(port) > 65_535) return null;
  return { scheme: scheme as ListenAddress['scheme'], host: host.replace(/^\[|\]$/g, ''), port: Number(port) };
}

/** Accepts exactly one URL, because each port of a member binds to one address. */
export const LISTEN_URLS_VALIDATOR: Validator = createValidator(
  (value) =>
    Array.isArray(value) && value.length === 1 && typeof value[0] === 'string' && parseListenUrl(value[0]) !== null,
  'a list of one URL like http://0.0.0.0:2379 (0.0.0.0 and [::] bind to all interfaces)',
);
