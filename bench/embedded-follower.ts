/** A member that transfers leadership away whenever it is elected. Its options are in argv. */
import { setTimeout as sleep } from 'node:timers/promises';
import { type EmbeddedKind, startEmbedded } from './embedded-member.ts';

const RETRY_MS = 100;
const [kind = 'store', options = '{}', preferredLeader = '', checkout = ''] = process.argv.slice(2);
const member = await startEmbedded(kind as EmbeddedKind, JSON.parse(options), checkout);
member.events.on('role', () => void transfer());

/** Transfers leadership, with retries, because the preferred leader may not be reachable yet. */
async function transfer(): Promise<void> {
  while (member.status().role === 'leader') {
    await member.transferLeadership(preferredLeader).catch(() => undefined);
    await sleep(RETRY_MS);
  }
}
