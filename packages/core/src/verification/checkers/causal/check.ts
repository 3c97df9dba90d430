import { checkArgument, fields, oneOf } from '../../../base/argument-checks.ts';
import { checkOperations, POSITIVE } from '../arguments.ts';
import { buildVerdict, explainIfInconclusive, inInvocationOrder, type RecordedOperation } from '../recorded.ts';
import { Clocks } from './clocks.ts';
import { CausalHistory } from './history.ts';
import { checkCausalMemory } from './memory.ts';
import { CAUSAL_EDGES, type CausalModel, type CausalVerdict, type CausalViolation } from './model.ts';
import { findCausalPatterns, findCyclicConflict, findThinAirReads } from './patterns.ts';

/** Options of `checkCausal`. */
export interface CausalOptions {
  /** `CC` (causal consistency), `CCv` (causal convergence) or `CM` (causal memory). Default: `CC`. */
  readonly model?: CausalModel;
  /**
   * Maximum number of vector clock entries (cells) to compute, at 4 bytes each. The `CM` check computes some entries
   * more than once.
   */
  readonly maxCells?: number;
}

const USAGE = "checkCausal(operations, { model: 'CC' })";
const OPTIONS_VALIDATOR = /* @__PURE__ */ fields<CausalOptions>({
  model: oneOf('CC', 'CCv', 'CM'),
  maxCells: POSITIVE,
});
const DEFAULT_MAX_CELLS = 100_000_000;

/**
 * Checks whether a register history is causally consistent, by searching for the "bad patterns" of Bouajjani, Enea,
 * Guerraoui and Hamza (POPL 2017). Each process counts as a session.
 * The result is `unknown` if a value is written twice to the same key, or if null (the initial value) is written. A
 * `cas` counts as a read followed by a write, and its atomicity is not checked. Throws `MalformedHistory`.
 */
export function checkCausal(operations: readonly RecordedOperation[], options: CausalOptions = {}): CausalVerdict {
  checkOperations(operations, USAGE);
  checkArgument(OPTIONS_VALIDATOR, options, 'options', USAGE);
  const { model = 'CC', maxCells = DEFAULT_MAX_CELLS } = options;
  const history = new CausalHistory(inInvocationOrder(operations));
  const reason = history.ambiguityReason ?? explainIfInconclusive(operations);
  if (reason !== null) return buildVerdict<CausalViolation>([], reason);
  const violations: CausalViolation[] = [...findThinAirReads(history, operations)];
  const sizeDescription = `vector clocks of ${history.accesses.length} operations in ${history.chains.length} sessions`;
  const limitReason = `${sizeDescription} need more than ${maxCells} cells: raise maxCells, or check a shorter history`;
  if (history.accesses.length * history.chains.length > maxCells) return buildVerdict(violations, limitReason);
  const graph = history.causalGraph().build();
  const clocks = Clocks.compute(graph, CAUSAL_EDGES, history);
  violations.push(...findCausalPatterns(history, graph, clocks));
  if (clocks === null) return buildVerdict(violations, null);
  if (model === 'CCv') violations.push(...findCyclicConflict(history, clocks));
  if (model !== 'CM') return buildVerdict(violations, null);
  const causalMemoryResult = checkCausalMemory(history, maxCells);
  if (causalMemoryResult.type === 'limitExceeded') return buildVerdict(violations, limitReason);
  return buildVerdict([...violations, ...causalMemoryResult.violations], null);
}
