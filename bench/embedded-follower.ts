/** A member that transfers leadership away whenever it is elected. Its options are in argv. */
import { createServer } from 'node:http';
import { setTimeout as sleep } from 'node:timers/promises';
import { callsPerSecond } from './callers.ts';
import { type EmbeddedKind, startEmbedded } from './embedded-member.ts';

const RETRY_MS = 100;
const [kind = 'store', options = '{}', preferredLeader = '', checkout = '', controlPort = ''] = process.argv.slice(2);
const member = await startEmbedded(kind as EmbeddedKind, JSON.parse(options), checkout);
member.events.on('role', () => void transfer());

// GET /CALLERS/MILLISECONDS makes this member write, and answers with the rate.
createServer(({ url = '' }, response) => {
  const [, callers = 0, durationMs = 0] = url.split('/').map(Number);
  const value = new Uint8Array(256);
  void callsPerSecond(() => member.write(value), callers, durationMs).then((rate) => response.end(String(rate)));
}).listen(Number(controlPort), '127.0.0.1');

/** Transfers leadership, with retries, because the preferred leader may not be reachable yet. */
async function transfer(): Promise<void> {
  while (member.status().role === 'leader') {
    await member.transferLeadership(preferredLeader).catch(() => undefined);
    await sleep(RETRY_MS);
  }
}
