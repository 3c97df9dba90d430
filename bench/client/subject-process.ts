/**
 * Runs one client in a separate process, so that its CPU and memory can be measured. The process exits with the
 * benchmark.
 */
import type { Slice } from '../kv/load.ts';
import { type Commands, KEYS, type Subject, serveCommands, VALUE_BYTES } from './orders.ts';
import { open } from './subjects.ts';

const [subject, endpoint = ''] = process.argv.slice(2);
const client = await open(subject as Subject, endpoint);
const value = Buffer.alloc(VALUE_BYTES, 'v');
let release: (() => Promise<unknown>) | undefined;

serveCommands<Commands>({
  load: async ({ operation, callers, durationMs }): Promise<Slice> => {
    const latenciesMs: number[] = [];
    let next = 0;
    const cpu = process.cpuUsage();
    const startMs = performance.now();
    const caller = async (): Promise<void> => {
      for (let nowMs = performance.now(); nowMs < startMs + durationMs; ) {
        const key = `calls/${next++ % KEYS}`;
        await (operation === 'get' ? client.get(key) : client.put(key, value));
        const finishedMs = performance.now();
        latenciesMs.push(finishedMs - nowMs);
        nowMs = finishedMs;
      }
    };
    await Promise.all(Array.from({ length: callers }, caller));
    const seconds = (performance.now() - startMs) / 1_000;
    const { user, system } = process.cpuUsage(cpu);
    return {
      seconds,
      latenciesMs: Float64Array.from(latenciesMs),
      serverCpuMs: 0,
      loaderCpuMs: (user + system) / 1_000,
    };
  },
  watch: ({ prefix, keys }) =>
    new Promise((resolve, reject) => {
      const waiting = new Set(Array.from({ length: keys }, (_, i) => `${prefix}${i}`));
      for (const key of [...waiting]) {
        const onEvent = (): void => {
          if (waiting.delete(key) && waiting.size === 0) resolve(true);
        };
        client.watch?.(key, onEvent).catch(reject);
      }
    }),
  lock: async (name) => {
    release = await client.lock?.(name);
    return true;
  },
  release: async () => {
    await release?.();
    return true;
  },
});
