import {
  type Findings,
  formatExamples,
  isInteger,
  type Operation,
  readField,
  toFindings,
  type Workload,
  type WorkloadOptions,
} from './workload.ts';

/** The deltas range from 0 to 9 for g-counter, and from -5 to 4 for pn-counter. */
export function counterWorkload({ random }: WorkloadOptions, minDelta: 0 | -5): Workload {
  return {
    createSession: (call) => ({
      perform: async ({ f, value }) => {
        if (f === 'read') return readField(await call({ type: 'read' }), 'value', isInteger, 'an integer');
        await call({ type: 'add', delta: value });
        return null;
      },
    }),
    nextInvocation: () =>
      random.nextInt(2) === 0 ? { f: 'read', value: null } : { f: 'add', value: minDelta + random.nextInt(10) },
    finalRead: { f: 'read', value: null },
    check: checkCounter,
  };
}

/**
 * Checks that every final read equals the sum of all acknowledged deltas, plus any subset of the deltas whose outcome
 * is unknown.
 */
export function checkCounter(history: readonly Operation[]): Findings {
  const adds = history.filter(({ f }) => f === 'add');
  const acknowledgedSum = adds
    .filter(({ outcome }) => outcome === 'ok')
    .reduce((sum, add) => sum + Number(add.value), 0);
  // Deltas have one digit, so the number of possible sums stays small.
  let possibleSums = new Set([acknowledgedSum]);
  for (const { value } of adds.filter(({ outcome }) => outcome === 'info')) {
    possibleSums = new Set([...possibleSums].flatMap((sum) => [sum, sum + Number(value)]));
  }
  const finalReads = history.filter(({ f, outcome, final }) => f === 'read' && outcome === 'ok' && final);
  const wrongReads = finalReads.filter(({ result }) => !possibleSums.has(Number(result)));
  const [min, max] = [Math.min(...possibleSums), Math.max(...possibleSums)];
  const expected = min === max ? `${min}` : `one of the ${possibleSums.size} possible sums from ${min} to ${max}`;
  const violations = wrongReads.map(
    ({ node, result }) => `${node} reads ${String(result)} as the final value; expected ${expected}`,
  );
  const undecidedReasons = finalReads.length === 0 ? ['no final read succeeded, so the final sum is unknown'] : [];
  return toFindings([...new Set(violations)].slice(0, 5), undecidedReasons, {
    acknowledgedSum,
    possibleSums: possibleSums.size,
    finalReads: formatExamples(finalReads.map(({ node, result }) => `${node}=${String(result)}`)),
  });
}
