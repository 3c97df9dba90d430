import {
  BOOLEAN,
  checkArgument,
  createValidator,
  fields,
  ITERABLE,
  listOf,
  objectWith,
} from '../../../base/argument-checks.ts';
import { checkOperations } from '../arguments.ts';
import { clientOf } from '../history.ts';
import {
  buildVerdict,
  type ConsistencyVerdict,
  formatValue,
  inInvocationOrder,
  quoteKey,
  type RecordedOperation,
} from '../recorded.ts';
import { type ConvergenceViolation, findDifference } from './differences.ts';

/** Options of `checkConvergence`. */
export interface ConvergenceOptions {
  /** The position in the history after which nothing was written. Default: the end of the last write. */
  readonly quietFrom?: number;
  /**
   * Set this if writes of unknown outcome can no longer take effect. A difference between final reads is then always a
   * violation. Default: false.
   */
  readonly settled?: boolean;
}

/** The contents of a replica, with its name. */
export interface ReplicaState {
  readonly name: string;
  readonly entries: Iterable<readonly [key: string, value: unknown]>;
}

/** The result of a convergence check. */
export interface ConvergenceVerdict extends ConsistencyVerdict<ConvergenceViolation> {
  /** Number of keys on which at least two replicas were compared. */
  readonly keys: number;
}

const USAGE = 'checkConvergence(operations, { settled: true })';
const OPTIONS = /* @__PURE__ */ fields<ConvergenceOptions>({
  quietFrom: createValidator((value) => typeof value === 'number', 'a number'),
  settled: BOOLEAN,
});

/**
 * Checks that, for each key, all processes read the same final value after the writes have ended. This is the safety
 * part of eventual consistency (Shapiro, Preguiça, Baquero and Zawirski, "Conflict-free replicated data types", 2011).
 * Each process represents the replica that it talks to.
 * Two final reads may differ because a write of unknown outcome took effect between them. The result is then `unknown`,
 * unless `settled` is set.
 */
export function checkConvergence(
  operations: readonly RecordedOperation[],
  options: ConvergenceOptions = {},
): ConvergenceVerdict {
  checkOperations(operations, USAGE);
  checkArgument(OPTIONS, options, 'options', USAGE);
  const orderedOperations = inInvocationOrder(operations);
  const endOfWrites = options.quietFrom ?? findEndOfWrites(orderedOperations);
  const finalReads = new Map<string, Map<number, RecordedOperation>>();
  for (const operation of orderedOperations) {
    const { process, f, key, outcome, invokedAt } = operation;
    if (f !== 'read' || outcome !== 'ok' || invokedAt < endOfWrites) continue;
    finalReads.set(key, (finalReads.get(key) ?? new Map<number, RecordedOperation>()).set(process, operation));
  }
  const violations: ConvergenceViolation[] = [];
  const inconclusiveKeys: string[] = [];
  let keyCount = 0;
  let hasNonEmptyRead = false;
  for (const [key, readsByProcess] of finalReads) {
    if (readsByProcess.size < 2) continue;
    keyCount++;
    for (const { value } of readsByProcess.values()) hasNonEmptyRead ||= value !== null && value !== undefined;
    const observations = [...readsByProcess.values()].map((read) => ({
      replicaName: `process ${clientOf(read)}`,
      value: read.value ?? null,
    }));
    const difference = findDifference(key, observations);
    if (difference === null) continue;
    const indeterminateWrites =
      options.settled === true
        ? []
        : orderedOperations.filter((each) => each.key === key && isIndeterminateWrite(each));
    if (mayExplainDifference(indeterminateWrites, difference)) inconclusiveKeys.push(key);
    else violations.push(difference);
  }
  return { ...buildVerdict(violations, getUnknownReason(keyCount, hasNonEmptyRead, inconclusiveKeys)), keys: keyCount };
}

/**
 * Checks that replicas have the same state, key by key. A key that is missing from some replica counts as a difference.
 */
export function checkReplicaStates(replicas: readonly ReplicaState[]): ConvergenceVerdict {
  const usage = "checkReplicaStates([{ name: 'a', entries: new Map([['x', 1]]) }, …])";
  checkArgument(listOf(objectWith('an object with name and entries', 'name', 'entries')), replicas, 'replicas', usage);
  for (const { entries } of replicas) checkArgument(ITERABLE, entries, 'entries', usage);
  const states = replicas.map(({ name, entries }) => ({ name, entries: new Map(entries) }));
  const keys = new Set(states.flatMap(({ entries }) => [...entries.keys()]));
  const violations: ConvergenceViolation[] = [];
  for (const key of keys) {
    const observations = states.map(({ name, entries }) => ({ replicaName: name, value: entries.get(key) }));
    const difference = findDifference(key, observations);
    if (difference !== null) violations.push(difference);
  }
  const tooFewReason =
    replicas.length < 2 ? 'fewer than two replicas were given: pass the states of all of them' : null;
  const emptyReason = keys.size === 0 ? 'all replicas are empty, so their equality proves nothing: write first' : null;
  return { ...buildVerdict(violations, tooFewReason ?? emptyReason), keys: keys.size };
}

/** Returns the position at which the last write ended. For a write of unknown outcome, its invocation is used. */
function findEndOfWrites(operations: readonly RecordedOperation[]): number {
  let end = 0;
  for (const { f, outcome, invokedAt, completedAt } of operations) {
    if (f !== 'read') end = Math.max(end, outcome === 'info' ? invokedAt : completedAt);
  }
  return end;
}

/** Whether the operation is a write of unknown outcome. As in Jepsen, that outcome is called `info`. */
function isIndeterminateWrite({ f, outcome }: RecordedOperation): boolean {
  return f !== 'read' && outcome === 'info';
}

/**
 * Whether writes of unknown outcome could explain a difference. Reads that returned the value of such a write are
 * ignored, and the result is true if all remaining reads agree.
 */
function mayExplainDifference(
  indeterminateWrites: readonly RecordedOperation[],
  { groups }: ConvergenceViolation,
): boolean {
  if (indeterminateWrites.length === 0) return false;
  if (indeterminateWrites.some(({ f }) => f !== 'write' && f !== 'cas')) return true;
  const indeterminateValues = new Set(
    indeterminateWrites.map(({ f, value }) => formatValue(f === 'cas' ? (value as unknown[])[1] : value)),
  );
  return groups.filter(({ value }) => !indeterminateValues.has(formatValue(value))).length <= 1;
}

function getUnknownReason(
  keyCount: number,
  hasNonEmptyRead: boolean,
  inconclusiveKeys: readonly string[],
): string | null {
  if (keyCount === 0)
    return 'no key was read by two processes after the writes had ended: have each process read every key at the end';
  if (!hasNonEmptyRead) return 'all final reads were empty, so their equality proves nothing: write first';
  const [first, ...others] = inconclusiveKeys;
  if (first === undefined) return null;
  const moreKeysSuffix = others.length === 0 ? '' : ` and ${others.length} more`;
  const explanation = 'a write of unknown outcome may have landed between the last reads';
  return `at ${quoteKey(first)}${moreKeysSuffix} ${explanation}: read again later, or set the "settled" option`;
}
