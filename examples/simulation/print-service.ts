/** Workers that share a printer, guarded by a lock from the npm package `redlock`. Member 1 emulates Redis. */
import { createServer, type IncomingMessage } from 'node:http';
import { json } from 'node:stream/consumers';
import { setTimeout as sleep } from 'node:timers/promises';
// @ts-expect-error: redlock's types depend on a Redis client's types.
import Redlock from 'redlock';

interface Command {
  readonly script: string;
  readonly key: string;
  readonly value: string;
  readonly ttlMs: number;
}

const locks = new Map<string, { readonly value: string; readonly untilMs: number }>();

/** Does what redlock's scripts do in Redis. Returns how many locks have changed. */
function execute({ script, key, value, ttlMs }: Command): number {
  const lock = locks.get(key);
  const holder = lock !== undefined && lock.untilMs > Date.now() ? lock.value : null;
  const [isRelease, isExtension] = [script.includes('"del"'), script.includes('"get"')];
  if (holder !== (isRelease || isExtension ? value : null)) return 0;
  if (isRelease) locks.delete(key);
  else locks.set(key, { value, untilMs: Date.now() + ttlMs });
  return 1;
}

const redis = {
  evalsha: async () => {
    throw new Error('NOSCRIPT');
  },
  eval: async (script: string, _keys: number, [key, value, ttlMs]: readonly unknown[]) => {
    const body = JSON.stringify({ script, key, value, ttlMs });
    return (await fetch('http://member-1/redis', { method: 'POST', body })).json();
  },
};
const redlock = new Redlock([redis], { retryCount: -1 });

async function print(signal: AbortSignal & { readonly error?: Error }): Promise<string> {
  await sleep(400);
  // The package aborts the signal when it can no longer extend the lock.
  return signal.aborted ? `interrupted: ${signal.error?.message}` : 'printed';
}

async function handleRequest(request: IncomingMessage): Promise<string> {
  if (request.url === '/redis') return String(execute((await json(request)) as Command));
  return redlock.using(['printer'], 1_000, print);
}

createServer((request, response) => {
  void handleRequest(request).then((text) => response.end(text));
}).listen(80);
