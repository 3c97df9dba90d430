/** Measures the simulation speed of a three-member Express service, optionally against another checkout. */
import { resolve } from 'node:path';
import { runAlternating } from '../checkouts.ts';
import type { Round } from './subject.ts';

const SEEDS_PER_ROUND = 2;

export interface ExpressReport {
  /** Totals for this checkout, followed by those for the other checkout, if any. */
  readonly totals: readonly Round[];
  /** For each pair of rounds, this checkout's speed divided by the other's. Sorted. */
  readonly ratios: readonly number[];
}

export async function benchExpress(quick: boolean, otherCheckout: string | null): Promise<ExpressReport> {
  const modulePath = resolve(import.meta.dirname, 'subject.ts');
  const rounds = await runAlternating<Round>({
    modulePath,
    otherCheckout,
    seedsPerRound: SEEDS_PER_ROUND,
    warmUpRounds: 1,
    measuredRounds: quick ? 3 : 10,
  });
  const [current = [], other = []] = rounds;
  const ratios = other.map((round, i) => computeSpeed(current[i] as Round) / computeSpeed(round));
  return { totals: rounds.map(sumRounds), ratios: ratios.sort((a, b) => a - b) };
}

function sumRounds(rounds: readonly Round[]): Round {
  const sum = (name: keyof Round): number => rounds.reduce((total, round) => total + round[name], 0);
  return { simulatedUs: sum('simulatedUs'), operations: sum('operations'), cpuUs: sum('cpuUs') };
}

function computeSpeed({ simulatedUs, cpuUs }: Round): number {
  return simulatedUs / cpuUs;
}

export function formatExpress({ totals: [current, other], ratios }: ExpressReport): string {
  const describe = (round: Round): string =>
    `${computeSpeed(round).toFixed(2)} virtual seconds and ${Math.round((1e6 * round.operations) / round.cpuUs)} operations per second of CPU time`;
  const firstLine = `an Express service runs at ${describe(current as Round)}`;
  if (current === undefined || other === undefined) return firstLine;
  const [ratio, minRatio, maxRatio] = [computeSpeed(current) / computeSpeed(other), ratios[0], ratios.at(-1)].map(
    (value) => value?.toFixed(2),
  );
  return `${firstLine}\nthat is ${ratio} times the other checkout's ${describe(other)}; the ratios of ${ratios.length} paired runs range from ${minRatio} to ${maxRatio}`;
}
