/** The lock's TTL is 1 s and a print job takes 400 ms, so no job should be interrupted. */
import { check, directWorkload, program, scenario, seconds } from '@polder/testing';

const replicas = await program(new URL('print-service.ts', import.meta.url), {
  members: 3,
  operation: async (_operation, { fetch }) => (await fetch('http://localhost/')).text(),
});

const uninterruptedCheck = check('Undisturbed', (history) => {
  const interrupted = history.find(({ type, value }) => type === 'ok' && value !== 'printed');
  if (interrupted === undefined) return { result: 'valid', sentence: '' };
  return { result: 'invalid', sentence: String(interrupted.value) };
});

export default scenario({ replicas, timeoutUs: seconds(20) })
  .workload(directWorkload('prints', 'none', () => ({ f: 'print', key: '', value: null })))
  .check(uninterruptedCheck);
