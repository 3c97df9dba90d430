/**
 * `node bench/migrating/try.ts` runs the example with the original library and with Polder's policies, under the same
 * faults. Prints the outcomes and request counts, and exits with 1 if the two versions differ more than
 * docs/guides/migrating.md allows.
 */
import { setTimeout as sleep } from 'node:timers/promises';
import { type CallOutcome, type PriceClient, type ServiceMode, startPriceService } from './prices.ts';

interface ScenarioResult {
  readonly outcomes: readonly CallOutcome[][];
  readonly requestCount: number;
}

/** The phases of the scenario: the service's mode, and the number of calls made in that mode. */
const PHASES: readonly (readonly [ServiceMode, number])[] = [
  ['healthy', 6],
  ['failOnce', 1],
  ['hang', 1],
  ['down', 8],
  ['healthy', 3],
];

async function runScenario(createClient: (url: string) => PriceClient): Promise<ScenarioResult> {
  const service = await startPriceService();
  const client = createClient(service.url);
  const outcomes: CallOutcome[][] = [];
  for (const [mode, calls] of PHASES) {
    // Wait long enough for an open breaker to become half-open.
    await sleep(400);
    service.setMode(mode);
    const phaseOutcomes: CallOutcome[] = [];
    for (let call = 0; call < calls; call++) phaseOutcomes.push(await client.price('ACME'));
    outcomes.push(phaseOutcomes);
  }
  service.stop();
  return { outcomes, requestCount: service.requestCount };
}

let hasMismatch = false;
for (const name of ['cockatiel', 'opossum', 'p-retry']) {
  const { before, after } = (await import(`./${name}.ts`)) as Record<'before' | 'after', (url: string) => PriceClient>;
  const results = { before: await runScenario(before), after: await runScenario(after) };
  console.log(`\n${name}`);
  for (const [variant, { outcomes, requestCount }] of Object.entries(results)) {
    console.log(
      `  ${variant.padEnd(6)} ${outcomes.map((phaseOutcomes) => summarize(phaseOutcomes)).join(' | ')} (${requestCount} requests)`,
    );
  }
  // The two breakers may open one call apart, but the same calls must succeed in both versions.
  const successPattern = (result: ScenarioResult): string =>
    JSON.stringify(result.outcomes.map((phaseOutcomes) => phaseOutcomes.map((outcome) => outcome === 'ok')));
  if (
    successPattern(results.before) !== successPattern(results.after) ||
    results.after.requestCount > results.before.requestCount
  ) {
    hasMismatch = true;
    console.log('  MISMATCH: the two versions behave differently');
  }
}
process.exitCode = hasMismatch ? 1 : 0;

function summarize(phaseOutcomes: readonly CallOutcome[]): string {
  const counts = new Map<CallOutcome, number>();
  for (const outcome of phaseOutcomes) counts.set(outcome, (counts.get(outcome) ?? 0) + 1);
  return [...counts].map(([outcome, count]) => `${count} ${outcome}`).join(', ');
}
