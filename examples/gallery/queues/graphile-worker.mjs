/** Enqueues and processes jobs. It subscribes to every fatal error notification that the package offers. */
import { setTimeout as sleep } from 'node:timers/promises';
import { Logger, run } from 'graphile-worker';
import { serve } from './serve.mjs';

const state = { done: 0, reported: false };
globalThis.polder?.expose(() => state);

async function mail() {
  await sleep(200);
  state.done++;
}

function report(source, error) {
  state.reported = true;
  console.error(`${source} reports: ${error.message}`);
}

const options = {
  connectionString: process.env.DATABASE_URL,
  logger: new Logger(() => () => {}),
  taskList: { mail },
};
let runner;
while (runner === undefined) runner = await run(options).catch(() => sleep(200));

runner.promise.catch((error) => report('runner.promise', error));
for (const event of ['worker:fatalError', 'pool:fatalError'])
  runner.events.on(event, ({ error }) => report(event, error));

serve((key) => runner.addJob('mail', { key }));
