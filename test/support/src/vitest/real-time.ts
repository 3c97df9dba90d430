/**
 * Detects whether a test file starts processes or threads, or opens sockets. Such a file depends on the machine's
 * speed.
 */
import childProcess from 'node:child_process';
import { subscribe } from 'node:diagnostics_channel';
import { syncBuiltinESMExports } from 'node:module';

declare module 'vitest' {
  interface TaskMeta {
    usesRealTime?: boolean;
  }
}

const CHANNELS = ['child_process', 'worker_threads', 'net.client.socket', 'tracing:net.server.listen:asyncStart'];

let hasUsedRealTime = false;

for (const channel of CHANNELS) subscribe(channel, () => (hasUsedRealTime = true));

// Node has no diagnostics channel for the synchronous spawn functions.
for (const name of ['spawnSync', 'execSync', 'execFileSync'] as const) {
  const spawn = new Proxy(childProcess[name], {
    apply(target, self, args) {
      hasUsedRealTime = true;
      return Reflect.apply(target, self, args);
    },
  });
  Object.assign(childProcess, { [name]: spawn });
}
syncBuiltinESMExports();

/** Returns whether a process, thread or socket was used since the previous call. */
export function getAndResetRealTimeFlag(): boolean {
  const wasUsed = hasUsedRealTime;
  hasUsedRealTime = false;
  return wasUsed;
}
