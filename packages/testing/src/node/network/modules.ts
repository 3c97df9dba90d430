import { type Exports, withStubs } from '../not-simulated.ts';
import type { Context } from './context.ts';
import { createDgramModule } from './dgram.ts';
import { createDnsModule } from './dns.ts';
import { createHttpModule } from './http.ts';
import { createHttp2Module } from './http2.ts';
import { createNetModule } from './server.ts';
import { createTlsModule } from './tls.ts';

/** Returns a factory for each of Node's network modules, so that a module is created only when a process loads it. */
export function createNetworkModuleFactories(
  context: Context,
  load: (name: string) => unknown,
): Record<string, () => unknown> {
  return {
    dgram: () => withStubs('node:dgram', createDgramModule(context)),
    dns: () => createDnsModule(context),
    'dns/promises': () => (load('dns') as Exports)['promises'],
    http: () => createHttpModule(context, 'http'),
    http2: () => withStubs('node:http2', createHttp2Module(context)),
    https: () => createHttpModule(context, 'https'),
    net: () => {
      const net = createNetModule(context);
      // Polder's members need no credentials on ports that this function opens.
      Object.defineProperty(net['createServer'], Symbol.for('polder.simulatedNetwork'), { value: true });
      return withStubs('node:net', net);
    },
    tls: () => withStubs('node:tls', createTlsModule(context)),
  };
}
