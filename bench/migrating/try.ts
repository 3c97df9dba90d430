/**
 * Runs the example with the old library and with Polder's policies: `node bench/migrating/try.ts`. Both meet the same faults. It
 * prints the outcomes and the number of requests, and exits with 1 if they differ more than docs/MIGRATING.md says.
 */
import { setTimeout as sleep } from 'node:timers/promises';
import { type Label, type PriceClient, type ServiceMode, startPriceService } from './prices.ts';

interface Day {
  readonly labels: readonly Label[][];
  readonly requests: number;
}

/** How the service behaves, and the number of calls in that time. */
const DAY: readonly (readonly [ServiceMode, number])[] = [
  ['well', 6],
  ['hiccup', 1],
  ['slow', 1],
  ['down', 8],
  ['well', 3],
];

async function live(make: (url: string) => PriceClient): Promise<Day> {
  const service = await startPriceService();
  const client = make(service.url);
  const labels: Label[][] = [];
  for (const [mood, calls] of DAY) {
    // An open breaker becomes half-open in this time.
    await sleep(400);
    service.set(mood);
    const part: Label[] = [];
    for (let call = 0; call < calls; call++) part.push(await client.price('ACME'));
    labels.push(part);
  }
  service.stop();
  return { labels, requests: service.requests };
}

let differ = false;
for (const name of ['cockatiel', 'opossum', 'p-retry']) {
  const { before, after } = (await import(`./${name}.ts`)) as Record<'before' | 'after', (url: string) => PriceClient>;
  const days = { before: await live(before), after: await live(after) };
  console.log(`\n${name}`);
  for (const [when, { labels, requests }] of Object.entries(days)) {
    console.log(`  ${when.padEnd(6)} ${labels.map((part) => summary(part)).join(' | ')} (${requests} requests)`);
  }
  // The breakers may open one call apart. But the same calls must succeed.
  const answers = (day: Day): string => JSON.stringify(day.labels.map((part) => part.map((label) => label === 'ok')));
  if (answers(days.before) !== answers(days.after) || days.after.requests > days.before.requests) {
    differ = true;
    console.log('  they differ');
  }
}
process.exitCode = differ ? 1 : 0;

function summary(part: readonly Label[]): string {
  const counts = new Map<Label, number>();
  for (const label of part) counts.set(label, (counts.get(label) ?? 0) + 1);
  return [...counts].map(([label, count]) => `${count} ${label}`).join(', ');
}
