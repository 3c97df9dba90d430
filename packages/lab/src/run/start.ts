/** Starts an engine in a worker. */
import { probeServer, reportLoadFailure } from '../page/load-failure.ts';
import { RunStore } from './store.ts';

/** Starts an engine and returns a `RunStore` connected to it. No run is open yet. */
export function createWorkerStore(): RunStore {
  const worker = new Worker(new URL('../engine/worker.ts', import.meta.url), { type: 'module' });
  const store = new RunStore({
    send: (message) => worker.postMessage(message),
    listen: (onMessage) =>
      worker.addEventListener('message', ({ data }) => {
        // The engine loads most protocols on demand.
        if (data.type === 'failed') probeServer(() => onMessage(data), reportLoadFailure);
        else onMessage(data);
      }),
  });
  worker.addEventListener('error', () =>
    probeServer(() => {
      store.errorMessage.value = 'The engine cannot start. The server must send its files as text/javascript.';
    }, reportLoadFailure),
  );
  return store;
}
