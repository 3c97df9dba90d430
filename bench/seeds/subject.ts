/** A child process that plays the seeds that its parent sends, with the packages of one checkout. */
import { createRequire } from 'node:module';
import { pathToFileURL } from 'node:url';
import type { SeedRange } from '../checkouts.ts';
import { installService } from './install.ts';

/** The result of a `SeedRange`, which ends at its first failing seed. The times cover all threads. */
export interface Round {
  readonly cpuSeconds: number;
  /** Since the start of the process. */
  readonly totalCpuSeconds: number;
  readonly failure: { readonly seed: number; readonly sentence: string } | null;
}

const [, , checkout = '', scenarioFile = '', directory = ''] = process.argv;
const installedFile = installService(scenarioFile, checkout, directory);
const { play }: typeof import('@polder/testing') = createRequire(installedFile)('@polder/testing');
const { default: scenario } = await import(pathToFileURL(installedFile).href);

function readCpuSeconds(): number {
  const { user, system } = process.cpuUsage();
  return (user + system) / 1e6;
}

async function playRange({ from, seeds }: SeedRange): Promise<Round> {
  const startSeconds = readCpuSeconds();
  let failure: Round['failure'] = null;
  for (let seed = from; seed < from + seeds && failure === null; seed++) {
    const { violation } = await play(scenario, seed);
    if (violation !== null) failure = { seed, sentence: violation.sentence };
  }
  const totalCpuSeconds = readCpuSeconds();
  return { cpuSeconds: totalCpuSeconds - startSeconds, totalCpuSeconds, failure };
}

process.on('message', (range: SeedRange) => void playRange(range).then((round) => process.send?.(round)));
process.send?.('ready');
