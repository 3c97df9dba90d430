/** Logs with backpressure, and reopens the file on request, as for logrotate. A full buffer must drain. */
import { once } from 'node:events';
import { mustSettle, randomBelow, serve, subject } from './service.mjs';

const log = new subject.SonicBoom({ dest: 'app.log' }).setMaxListeners(0);
let previous = Promise.resolve();

async function write(line) {
  if (!log.write(line)) await mustSettle('the wait for drain', once(log, 'drain'));
}

serve({
  log() {
    previous = previous.then(() => write(`${'.'.repeat(randomBelow(20_000))}\n`));
  },
  reopen: () => log.reopen(),
});
