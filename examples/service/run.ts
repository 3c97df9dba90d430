/** `npm run example:service`: runs the box office as three processes until Ctrl-C, and restarts one that dies. */
import { once } from 'node:events';
import { setTimeout as sleep } from 'node:timers/promises';
import { runCustomers } from './customers.ts';
import { type Layout, startInstance, startPayments } from './processes.ts';

const layout: Layout = {
  directory: process.argv[2] ?? 'box-office-data',
  paymentsPort: 8080,
  ports: [8081, 8082, 8083],
  peerPorts: [7081, 7082, 7083],
  reservationMs: 30_000,
};
const stop = new AbortController();
for (const signal of ['SIGINT', 'SIGTERM']) process.on(signal, () => stop.abort());

const payments = startPayments(layout);
runCustomers(`http://127.0.0.1:${layout.ports[0]}`, stop.signal).then(
  (transcript) => console.log(transcript.join('\n')),
  (error: unknown) => {
    if (!stop.signal.aborted) throw error;
  },
);
await Promise.all(
  layout.ports.map(async (_, index) => {
    while (!stop.signal.aborted) {
      const instance = startInstance(layout, index);
      const onStop = (): void => void instance.kill();
      stop.signal.addEventListener('abort', onStop);
      console.log(`m${index + 1} is process ${instance.pid}`);
      const [code] = await once(instance, 'exit');
      stop.signal.removeEventListener('abort', onStop);
      // An error, such as a port in use, would only repeat.
      if (code !== null && code !== 0) {
        process.exitCode = 1;
        stop.abort();
      }
      if (!stop.signal.aborted) await sleep(1_000);
    }
  }),
);
payments.kill();
