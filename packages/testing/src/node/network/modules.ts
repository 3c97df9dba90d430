import { type Exports, withStubs } from '../not-simulated.ts';
import type { Context } from './context.ts';
import { dgramOf } from './dgram.ts';
import { dnsOf } from './dns.ts';
import { httpOf } from './http.ts';
import { http2Of } from './http2.ts';
import { netOf } from './server.ts';
import { tlsOf } from './tls.ts';

/** Returns what creates each of Node's modules for the network. A process creates only those that it loads. */
export function networkModulesOf(context: Context, load: (name: string) => unknown): Record<string, () => unknown> {
  return {
    dgram: () => withStubs('node:dgram', dgramOf(context)),
    dns: () => dnsOf(context),
    'dns/promises': () => (load('dns') as Exports)['promises'],
    http: () => httpOf(context, 'http'),
    http2: () => {
      context.network.hasHttp2 = true;
      return withStubs('node:http2', http2Of(context));
    },
    https: () => httpOf(context, 'https'),
    net: () => withStubs('node:net', netOf(context)),
    tls: () => withStubs('node:tls', tlsOf(context)),
  };
}
