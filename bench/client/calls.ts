/** Measures gets and puts of several clients in alternating rounds. */
import { type LoadSummary, type MeasureSlice, measureAlternating, summarize, warmUpByCount } from '../kv/kv.ts';
import { OPERATIONS, type Operation, SUBJECTS, type Subject } from './commands.ts';
import { SubjectProcess } from './subject.ts';

const FULL_PLAN = { callers: [1, 16, 64], rounds: 3, sliceMs: 500 } as const;
const QUICK_PLAN = { callers: [1, 64], rounds: 3, sliceMs: 300 } as const;
const WARM_UP_CALLERS = 64;
const WARM_UP_CALLS = 4_000;

export interface CallsRow {
  readonly operation: Operation;
  readonly callers: number;
  /** One result per client, in the order of `SUBJECTS`. */
  readonly measured: readonly (LoadSummary & { readonly subject: Subject })[];
}

export async function benchCalls(
  endpoint: string,
  progress: (line: string) => void,
  isQuick: boolean,
): Promise<CallsRow[]> {
  const plan = isQuick ? QUICK_PLAN : FULL_PLAN;
  const subjects = await Promise.all(SUBJECTS.map((subject) => SubjectProcess.start(subject, endpoint)));
  const createSliceRunners = (operation: Operation, callers: number): MeasureSlice[] =>
    subjects.map((subject) => (durationMs) => subject.send('load', { operation, callers, durationMs }));
  progress('client: warming up');
  // Puts come first, so that the gets find their keys.
  for (const operation of OPERATIONS.toReversed()) {
    for (const measure of createSliceRunners(operation, WARM_UP_CALLERS)) await warmUpByCount(measure, WARM_UP_CALLS);
  }
  const rows: CallsRow[] = [];
  for (const operation of OPERATIONS) {
    for (const callers of plan.callers) {
      progress(`client: ${operation}, callers: ${callers}`);
      const slices = await measureAlternating(createSliceRunners(operation, callers), plan);
      const measured = SUBJECTS.map((subject, index) => ({ subject, ...summarize(slices[index] ?? []) }));
      rows.push({ operation, callers, measured });
    }
  }
  await Promise.all(subjects.map((subject) => subject.stop()));
  return rows;
}
