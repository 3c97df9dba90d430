/**
 * `node bench/migrating/try.ts` runs the example with the original library and with Polder's policies, under the same
 * faults. Prints the outcomes and request counts, and exits with 1 if the two versions differ more than
 * docs/MIGRATING.md allows.
 */
import { setTimeout as sleep } from 'node:timers/promises';
import { type Label, type PriceClient, type ServiceMode, startPriceService } from './prices.ts';

interface ScenarioResult {
  readonly labels: readonly Label[][];
  readonly requests: number;
}

/** The phases of the scenario: the service's mode, and the number of calls made in that mode. */
const PHASES: readonly (readonly [ServiceMode, number])[] = [
  ['well', 6],
  ['hiccup', 1],
  ['slow', 1],
  ['down', 8],
  ['well', 3],
];

async function runScenario(createClient: (url: string) => PriceClient): Promise<ScenarioResult> {
  const service = await startPriceService();
  const client = createClient(service.url);
  const labels: Label[][] = [];
  for (const [mode, calls] of PHASES) {
    // Wait long enough for an open breaker to become half-open.
    await sleep(400);
    service.set(mode);
    const phaseLabels: Label[] = [];
    for (let call = 0; call < calls; call++) phaseLabels.push(await client.price('ACME'));
    labels.push(phaseLabels);
  }
  service.stop();
  return { labels, requests: service.requests };
}

let hasMismatch = false;
for (const name of ['cockatiel', 'opossum', 'p-retry']) {
  const { before, after } = (await import(`./${name}.ts`)) as Record<'before' | 'after', (url: string) => PriceClient>;
  const results = { before: await runScenario(before), after: await runScenario(after) };
  console.log(`\n${name}`);
  for (const [when, { labels, requests }] of Object.entries(results)) {
    console.log(
      `  ${when.padEnd(6)} ${labels.map((phaseLabels) => summarize(phaseLabels)).join(' | ')} (${requests} requests)`,
    );
  }
  // The breakers may open one call apart. But the same calls must succeed.
  const successPattern = (result: ScenarioResult): string =>
    JSON.stringify(result.labels.map((phaseLabels) => phaseLabels.map((label) => label === 'ok')));
  if (
    successPattern(results.before) !== successPattern(results.after) ||
    results.after.requests > results.before.requests
  ) {
    hasMismatch = true;
    console.log('  they differ');
  }
}
process.exitCode = hasMismatch ? 1 : 0;

function summarize(phaseLabels: readonly Label[]): string {
  const counts = new Map<Label, number>();
  for (const label of phaseLabels) counts.set(label, (counts.get(label) ?? 0) + 1);
  return [...counts].map(([label, count]) => `${count} ${label}`).join(', ');
}
