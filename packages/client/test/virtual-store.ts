import { onTestFinished, vi } from 'vitest';
import { withRecipes } from '../src/connect/with-recipes.ts';
import { embeddedStore } from '../src/transport/in-process/in-process.ts';
import { VirtualClock } from './virtual-clock.ts';
import { VirtualServer } from './virtual-server.ts';

/** Starts a server and a client process in virtual time for the current test, and collects process warnings. */
export function startVirtualStore() {
  const clock = new VirtualClock();
  const server = new VirtualServer(clock);
  const warnings: string[] = [];
  const spy = vi.spyOn(process, 'emitWarning').mockImplementation((warning) => void warnings.push(String(warning)));
  onTestFinished(() => {
    clock.stop();
    spy.mockRestore();
  });
  const connect = () => {
    const client = server.connect();
    return { client, store: withRecipes(embeddedStore(client, { clock: client.clock }), client.clock) };
  };
  return { clock, server, warnings, connect, ...connect() };
}
