/** Runs Node's tests in the simulator, and prints each outcome. Arguments: the test folder, then the test names. */
import { writeSync } from 'node:fs';
import { join } from 'node:path';
import { scenario, seconds, type Trace } from '@polder/core/simulation';
import { play, program } from '@polder/testing';

/**
 * This trace sends SIGTERM at the start, so that the process exits once its event loop is empty; see common.fixture.ts.
 * `troubleUs` is the length of the fault phase.
 */
const TRACE: Trace = {
  ...{ polder: 'trace', version: 2, scenario: '', seed: 1, members: 1, frames: [], violation: null, hashes: [] },
  troubleUs: seconds(21),
  script: [{ atUs: 1, do: 'fault', fault: { type: 'terminate', member: 1, graceMs: 20_000 } }],
};
const [folder = '', ...names] = process.argv.slice(2);

async function runTest(name: string): Promise<string> {
  const env = () => ({ SCRATCH: '/tmp/scratch' });
  const replicas = await program(join(folder, 'parallel', name), {
    members: 1,
    operation: () => null,
    cwd: folder,
    env,
  });
  const { violation } = await play(scenario({ replicas }), 1, { trace: TRACE });
  if (violation?.rule === 'No stop' && violation.sentence.includes('process.exit(0)')) return 'passes';
  const cause = violation?.sentence ?? 'it did not end';
  return `${/is not simulated|NotSimulated/.test(cause) ? 'refused' : 'differs'}: ${cause}`;
}

for (const name of names) {
  const outcome = await runTest(name).catch((error) => `differs: ${error.message}`);
  writeSync(1, `${JSON.stringify([name, outcome])}\n`);
}
process.exit(0);
