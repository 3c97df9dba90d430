/** Measures one benchmark subject in its own process, so that JIT state from other subjects does not affect it. */
import { emptyWrapper, GROUPS } from './subjects.ts';

const BATCHES = 25;
const BATCH_MS = 15;
const WARM_UP_MS = 150;

/** Returns the time per call in the fastest of many short batches, because noise can only slow a batch down. */
async function nanosecondsPerCall(call: () => unknown): Promise<number> {
  const calls = await countCallsWithin(call, WARM_UP_MS);
  const callsPerBatch = Math.max(20, Math.round((calls * BATCH_MS) / WARM_UP_MS));
  let minNs = Infinity;
  for (let batch = 0; batch < BATCHES; batch++) {
    const startNs = process.hrtime.bigint();
    for (let index = 0; index < callsPerBatch; index++) await call();
    minNs = Math.min(minNs, Number(process.hrtime.bigint() - startNs) / callsPerBatch);
  }
  return minNs;
}

async function countCallsWithin(call: () => unknown, ms: number): Promise<number> {
  const end = performance.now() + ms;
  let calls = 0;
  for (; performance.now() < end; calls++) await call();
  return calls;
}

const [group, name] = process.argv.slice(2);
const subject = GROUPS[group ?? '']?.[name ?? ''];
if (subject === undefined) throw new Error(`no subject ${name} in ${group}`);
const call = await subject();
const ns = await nanosecondsPerCall(call);
const wrapperNs = await nanosecondsPerCall(emptyWrapper);
console.log(JSON.stringify({ ns, wrapperNs }));
process.exit(0);
