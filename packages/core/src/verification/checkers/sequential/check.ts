import { checkArgument, fields } from '../../../base/argument-checks.ts';
import { checkOperations, POSITIVE } from '../arguments.ts';
import {
  buildVerdict,
  type ConsistencyVerdict,
  describeOperation,
  describeThinAirRead,
  explainIfInconclusive,
  formatValue,
  inInvocationOrder,
  type RecordedOperation,
} from '../recorded.ts';
import { Program } from './program.ts';
import { SequentialSearch } from './search.ts';

/** Options of `checkSequential`. */
export interface SequentialOptions {
  /** Maximum number of states that the search may remember before the result is `unknown`. Default: 500,000. */
  readonly maxStates?: number;
}

/** Why no order explains a history. */
export interface SequentialViolation {
  /** The longest valid sequence of operations that the search found. */
  readonly longestOrder: readonly RecordedOperation[];
  /** The next operation of each process. None of them can extend `longestOrder`. */
  readonly stuck: readonly RecordedOperation[];
  /** A human-readable description of the violation. */
  readonly sentence: string;
}

/** The result of `checkSequential`. */
export interface SequentialVerdict extends ConsistencyVerdict<SequentialViolation> {
  /** Number of states explored. */
  readonly states: number;
  /** A total order of the operations that explains the history. Null unless the history is valid. */
  readonly order: readonly RecordedOperation[] | null;
}

const USAGE = 'checkSequential(operations, { maxStates: 500_000 })';
const OPTIONS = /* @__PURE__ */ fields<SequentialOptions>({ maxStates: POSITIVE });
const DEFAULT_MAX_STATES = 500_000;

/**
 * Checks whether a register history is sequentially consistent (Lamport 1979). All keys are checked together. There
 * must be one total order of all operations that preserves each process's program order and explains every response.
 * Real time does not matter.
 * The problem is NP-complete, so the search has a limit. Throws `MalformedHistory` for functions other than `read`,
 * `write` and `cas`.
 */
export function checkSequential(
  operations: readonly RecordedOperation[],
  options: SequentialOptions = {},
): SequentialVerdict {
  checkOperations(operations, USAGE);
  checkArgument(OPTIONS, options, 'options', USAGE);
  const { maxStates = DEFAULT_MAX_STATES } = options;
  const program = new Program(inInvocationOrder(operations));
  const emptySearchResult = { states: 0, order: null };
  const reason = explainIfInconclusive(operations);
  if (reason !== null) return { ...buildVerdict<SequentialViolation>([], reason), ...emptySearchResult };
  // A thin-air read returns a value that no operation wrote.
  const thinAirStep = program.thinAirSteps[0];
  if (thinAirStep !== undefined) {
    const violation = {
      longestOrder: [],
      stuck: [thinAirStep.operation],
      sentence: describeThinAirRead(thinAirStep.operation),
    };
    return { ...buildVerdict([violation], null), ...emptySearchResult };
  }
  const search = new SequentialSearch(program, maxStates);
  const result = search.run();
  const { stateCount } = search;
  switch (result.type) {
    case 'valid':
      return { ...buildVerdict<SequentialViolation>([], null), states: stateCount, order: result.order };
    case 'unknown': {
      const limitReason = `no answer within ${maxStates} states: raise maxStates, or use fewer processes or a shorter history`;
      return { ...buildVerdict<SequentialViolation>([], limitReason), states: stateCount, order: null };
    }
    case 'invalid': {
      const obstacles = result.stuck.map(({ step, currentValue }) => {
        const obstacle = step.observedPair === null ? 'may not be overwritten yet' : 'is the current value';
        return `${describeOperation(step.operation)}, where ${formatValue(program.valuesByPair[currentValue])} ${obstacle}`;
      });
      const placedCount = result.order.length;
      const summary = `No order that preserves each process's program order explains every response: the longest valid prefix has ${placedCount} operations`;
      const sentence = `${summary}, and then none of these fits: ${obstacles.join('; ')}.`;
      const stuck = result.stuck.map(({ step }) => step.operation);
      return {
        ...buildVerdict([{ longestOrder: result.order, stuck, sentence }], null),
        states: stateCount,
        order: null,
      };
    }
  }
}
