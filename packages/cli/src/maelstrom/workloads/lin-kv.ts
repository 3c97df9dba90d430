import { checkLinearizable, type HistoryEvent } from '@polder/core/checkers';
import { RpcError } from '@polder/testing/maelstrom';
import {
  type Findings,
  isPresent,
  type Operation,
  readField,
  type SendRequest,
  toFindings,
  type Workload,
  type WorkloadOptions,
} from './workload.ts';

const KEY_DOES_NOT_EXIST = 20;
const VALUE_COUNT = 5;
const OPERATIONS_PER_KEY = 120;

interface OperationArgument {
  readonly key: number;
  /** The value of a write, `[from, to]` of a cas, null for a read. */
  readonly value: unknown;
}

/**
 * A workload of read, write and compare-and-set operations on a few keys. Keys are rotated regularly, because short
 * per-key histories are faster to check.
 */
export function linearizableKeyValueWorkload({ random, keyCount, concurrency }: WorkloadOptions): Workload {
  const activeKeys = Array.from({ length: keyCount ?? Math.max(1, Math.ceil(concurrency / 5)) }, (_, key) => ({
    key,
    operationCount: 0,
  }));
  let nextKey = activeKeys.length;
  return {
    createSession: (call) => ({ perform: ({ f, value }) => perform(call, f, value as OperationArgument) }),
    nextInvocation: () => {
      const activeKey = random.pick(activeKeys);
      if (activeKey.operationCount++ >= OPERATIONS_PER_KEY) {
        activeKey.key = nextKey++;
        activeKey.operationCount = 1;
      }
      const { key } = activeKey;
      switch (random.nextInt(3)) {
        case 0:
          return { f: 'write', value: { key, value: random.nextInt(VALUE_COUNT) } };
        case 1:
          return { f: 'cas', value: { key, value: [random.nextInt(VALUE_COUNT), random.nextInt(VALUE_COUNT)] } };
        default:
          return { f: 'read', value: { key, value: null } };
      }
    },
    check: checkLinearizableKeyValue,
  };
}

async function perform(call: SendRequest, f: string, { key, value }: OperationArgument): Promise<unknown> {
  if (f === 'write') {
    await call({ type: 'write', key, value });
    return null;
  }
  if (f === 'cas') {
    const [from, to] = value as [unknown, unknown];
    await call({ type: 'cas', key, from, to });
    return null;
  }
  try {
    return readField(await call({ type: 'read', key }), 'value', isPresent, 'the value');
  } catch (error) {
    // The error "no such key" counts as a read of null, which must be linearizable too.
    if (error instanceof RpcError && error.code === KEY_DOES_NOT_EXIST) return null;
    throw error;
  }
}

export function checkLinearizableKeyValue(history: readonly Operation[]): Findings {
  const verdict = checkLinearizable(toRegisterHistory(history));
  const reasons = verdict.violation !== undefined ? [verdict.violation.sentence] : [];
  const undecidedReasons = verdict.reason !== null ? [verdict.reason] : [];
  return toFindings(reasons, undecidedReasons, {
    keys: verdict.keys,
    operations: verdict.operations,
    states: verdict.states,
  });
}

/** Converts the history for the checker: invocations and completions, in order. */
export function toRegisterHistory(history: readonly Operation[]): HistoryEvent[] {
  const events: { position: number; event: Omit<HistoryEvent, 'index'> }[] = [];
  for (const { process, f, value, outcome, result, invokedAt, completedAt, invokedMs, completedMs } of history) {
    const argument = value as OperationArgument;
    const commonFields = { process, f: f as HistoryEvent['f'], key: String(argument.key) };
    events.push({
      position: invokedAt,
      event: { ...commonFields, type: 'invoke', value: argument.value, time: invokedMs },
    });
    // The checker treats an operation without a completion as `info` (outcome unknown).
    if (outcome === 'info') continue;
    const completionValue = f === 'read' ? result : argument.value;
    events.push({
      position: completedAt,
      event: { ...commonFields, type: outcome, value: completionValue, time: completedMs },
    });
  }
  return events.sort((a, b) => a.position - b.position).map(({ event }, index) => ({ index, ...event }));
}
