/** A TinyBase replica that reconnects when its connection closes. Member 1 also runs the relay server. */
import { createMergeableStore } from 'tinybase/mergeable-store';
import { createWsSynchronizer } from 'tinybase/synchronizers/synchronizer-ws-client';
import { createWsServer } from 'tinybase/synchronizers/synchronizer-ws-server';
import { WebSocket, WebSocketServer } from 'ws';
import { addressOf, member, own } from '../addresses.mjs';
import { serve } from './serve.mjs';

const store = createMergeableStore();
globalThis.polder?.expose(() => store.getValues());
serve((key, value) => void store.setValue(key, value));
if (member === 1) createWsServer(new WebSocketServer({ host: own, port: 23_344 }));

for (;;) {
  const socket = new WebSocket(`ws://${addressOf(1)}:23344/gallery`).on('error', () => {});
  // Send pings, because an idle connection would never learn that the server has lost power.
  const pings = setInterval(() => socket.readyState === WebSocket.OPEN && socket.ping(), 1_000);
  const closed = new Promise((resolve) => socket.on('close', resolve));
  const synchronizer = await createWsSynchronizer(store, socket).catch(() => null);
  await synchronizer?.startSync();
  await closed;
  clearInterval(pings);
  await synchronizer?.destroy();
  await new Promise((resolve) => setTimeout(resolve, 200));
}
