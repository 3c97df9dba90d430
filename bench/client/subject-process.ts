/**
 * Runs one client in a separate process, so that its CPU and memory can be measured. The process exits when the
 * benchmark does.
 */
import type { Slice } from '../kv/load.ts';
import { type Commands, KEY_COUNT, type Subject, serveCommands, VALUE_BYTES } from './commands.ts';
import { openClient } from './subjects.ts';

const [subject, endpoint = ''] = process.argv.slice(2);
const client = await openClient(subject as Subject, endpoint);
const value = Buffer.alloc(VALUE_BYTES, 'v');
let releaseLock: (() => Promise<unknown>) | undefined;

serveCommands<Commands>({
  load: async ({ operation, callers, durationMs }): Promise<Slice> => {
    const latenciesMs: number[] = [];
    let nextKeyIndex = 0;
    const cpuAtStart = process.cpuUsage();
    const startMs = performance.now();
    const runCaller = async (): Promise<void> => {
      for (let nowMs = performance.now(); nowMs < startMs + durationMs; ) {
        const key = `calls/${nextKeyIndex++ % KEY_COUNT}`;
        await (operation === 'get' ? client.get(key) : client.put(key, value));
        const finishedMs = performance.now();
        latenciesMs.push(finishedMs - nowMs);
        nowMs = finishedMs;
      }
    };
    await Promise.all(Array.from({ length: callers }, runCaller));
    const seconds = (performance.now() - startMs) / 1_000;
    const { user, system } = process.cpuUsage(cpuAtStart);
    return {
      seconds,
      latenciesMs: Float64Array.from(latenciesMs),
      serverCpuMs: 0,
      loaderCpuMs: (user + system) / 1_000,
    };
  },
  watch: ({ prefix, keys }) =>
    new Promise((resolve, reject) => {
      const pendingKeys = new Set(Array.from({ length: keys }, (_, i) => `${prefix}${i}`));
      for (const key of [...pendingKeys]) {
        const onEvent = (): void => {
          if (pendingKeys.delete(key) && pendingKeys.size === 0) resolve(true);
        };
        client.watch?.(key, onEvent).catch(reject);
      }
    }),
  lock: async (name) => {
    releaseLock = await client.lock?.(name);
    return true;
  },
  release: async () => {
    await releaseLock?.();
    return true;
  },
});
