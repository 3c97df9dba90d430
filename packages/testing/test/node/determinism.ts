/**
 * Runs a program under faults, and returns the run's hash and results as JSON. The run uses the network, the disk,
 * timers and randomness.
 */
import { crash, directWorkload, network, partition, scenario, seconds } from '@polder/core/simulation/internal';
import { program } from '../../src/node/program.ts';
import { record } from '../../src/runner/run.ts';

export async function fingerprintRun(file: string, seed: number): Promise<string> {
  const replicas = await program(file, {
    members: 3,
    operation: async (_operation, { fetch }) => {
      await new Promise((done) => setTimeout(done, 5 * Math.random()));
      const response = await fetch('http://localhost/', { signal: AbortSignal.timeout(1_000) });
      return [Date.now(), process.hrtime()[1], crypto.randomUUID(), await response.text()];
    },
  });
  const scenarioWithFaults = scenario({ replicas, faultPhaseUs: seconds(2) })
    .workload(directWorkload('calls', 'none', () => ({ f: 'call', key: '', value: null })))
    .faults(partition(), network.any(), crash());
  const { hash, history, violation } = await record(scenarioWithFaults, seed);
  return JSON.stringify({ hash, violation, answers: history.map(({ value }) => value) });
}

const [file] = process.argv.slice(2);
if (file?.endsWith('service.ts')) process.stdout.write(await fingerprintRun(file, 3));
