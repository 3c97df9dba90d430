/**
 * Encodes states for snapshots. A snapshot replaces the log, so a state with values that a snapshot changes is first
 * restored on trial, into a machine of its own.
 */
import { getHeapStatistics } from 'node:v8';
import { countBytes } from '../../../base/count-bytes.ts';
import { asError } from '../../../base/errors.ts';
import { isHeapAbove } from '../../../base/heap-budget.ts';
import { requireFinished, requireSync } from '../callbacks.ts';
import { EXACT_KINDS } from '../codec/changes.ts';
import { ExactDecoding } from '../codec/exact-decoding.ts';
import { CANONICAL_MODES, ExactEncoding, iterateChunks } from '../codec/exact-encoding.ts';
import { EMPTY_BYTES, type StateEncoding } from '../codec/json-encoding.ts';
import type { FormatGate } from '../format-gate.ts';
import type { ReplicatedStateMachine, SnapshotContext } from '../state-machine.ts';
import { Comparison, type Difference } from './comparison.ts';

/** The most heap that a restored copy and its comparison take for each byte of the snapshot. */
const HEAP_BYTES_PER_BYTE = 32;
/** A trial may fill this fraction of the heap, which stays below the limit at which commands are rejected. */
const MAX_HEAP_FRACTION = 0.7;
/** A trial of a smaller snapshot is cheap, and so is repeated: a known kind of value may turn up in a new place. */
const MAX_ALWAYS_TRIED_BYTES = 256 * 1024;

/** In the `compatible` and `canonical` formats, dates and the other `EXACT_KINDS` have their JSON form. */
const FORMATS = { exact: ['exact'], compatible: ['graph'], canonical: CANONICAL_MODES } as const;
type Format = keyof typeof FORMATS;
/** Work in small steps, each of which yields no bytes. */
type Steps<Result> = Generator<Uint8Array, Result>;
export type Machine<State> = Pick<ReplicatedStateMachine<never, unknown, State, unknown>, 'snapshot' | 'restore'>;

/** A state that a snapshot would change. */
export class StateChangedError extends TypeError {}

export interface SnapshotRequest<State> {
  readonly machine: Machine<State>;
  readonly context: SnapshotContext;
  /** Decides whether the snapshot may have a `BuiltInTag`. Default: it may. */
  readonly gate?: FormatGate | undefined;
  /** An early check meets a young state, so a real snapshot repeats its trial. */
  readonly isEarlyCheck?: boolean;
}

interface Candidate {
  readonly format: Format;
  readonly analysis: Pick<ExactEncoding, 'changes' | 'builtInPath'>;
  /** The encoding, or the bytes that a trial has taken from it. */
  output: ExactEncoding | Uint8Array[];
}

/** `isHarmless` says that the `exact` format would still hand `restore` an equal state. */
type Verdict = 'passed' | 'noRoom' | { readonly error: StateChangedError; readonly isHarmless: boolean };

export class CheckedEncoder<State> {
  readonly #create: () => Machine<State>;
  readonly #isCanonical: boolean;
  /** The kinds of values that have come back equal, by format. */
  readonly #verifiedKinds = { exact: new Set<string>(), compatible: new Set<string>(), canonical: new Set<string>() };
  /** Whether `restore` has proved to need JSON forms, as in `Buffer.from(state.key.data)`. */
  #needsJsonForms = false;

  /** `isCanonical` is true if the protocol compares the bytes of the members' snapshots. */
  constructor(create: () => Machine<State>, isCanonical: boolean) {
    this.#create = create;
    this.#isCanonical = isCanonical;
  }

  /**
   * The state counts as copied only after the trial. No command runs meanwhile, so even a `restore` that reaches the
   * running state through a closure cannot undo one.
   */
  startEncoding(request: SnapshotRequest<State>): StateEncoding {
    const state = requireSync('snapshot', request.machine.snapshot(request.context));
    let output: Candidate['output'] | null = state === undefined ? [] : null;
    const choose = (): Steps<Candidate> => this.#choose(state, request);
    const steps = (function* () {
      output ??= (yield* choose()).output;
      if (!Array.isArray(output)) return yield* iterateChunks(output);
      for (let chunk = output.shift(); chunk !== undefined; chunk = output.shift()) yield chunk;
    })();
    return {
      get isStateCopied() {
        return output !== null && (Array.isArray(output) || output.isStateCopied);
      },
      next: () => steps.next().value ?? null,
    };
  }

  /** Throws `StateChangedError`, or the gate's `SnapshotPostponed`. */
  *#choose(state: State, request: SnapshotRequest<State>): Steps<Candidate> {
    if (this.#isCanonical || this.#needsJsonForms) {
      const candidate = yield* analyze(state, this.#isCanonical ? 'canonical' : 'compatible');
      const verdict = yield* this.#verify(candidate, state, request);
      if (verdict === 'passed' || (verdict === 'noRoom' && this.#isCanonical)) return candidate;
      if (typeof verdict === 'object' && this.#isCanonical) throw verdict.error;
    }
    const exact = yield* analyze(state, 'exact');
    const { builtInPath, changes } = exact.analysis;
    const isLossless = [...changes.keys()].every(isExactKind);
    const verdict = isLossless ? 'passed' : yield* this.#verify(exact, state, request);
    if (typeof verdict === 'object') {
      const compatible = [...changes.keys()].some(isExactKind) ? yield* analyze(state, 'compatible') : null;
      this.#needsJsonForms = compatible !== null && (yield* this.#verify(compatible, state, request)) === 'passed';
      if (compatible !== null && this.#needsJsonForms) return compatible;
      if (!verdict.isHarmless) throw verdict.error;
      // The last `restore` must be a good one, in case it reaches the running state.
      yield* this.#verify(exact, state, request, true);
    }
    if (builtInPath !== null) request.gate?.check(builtInPath);
    return exact;
  }

  *#verify(
    candidate: Candidate,
    state: State,
    request: SnapshotRequest<State>,
    acceptsHarmless = false,
  ): Steps<Verdict> {
    const { changes } = candidate.analysis;
    const verifiedKinds = this.#verifiedKinds[candidate.format];
    if ([...changes.keys()].every((kind) => verifiedKinds.has(kind))) return 'passed';
    const chunks = yield* takeBytes(candidate);
    if (!hasRoomForCopy(chunks)) return 'noRoom';
    const decoding = new ExactDecoding();
    for (const chunk of chunks) {
      decoding.write(chunk);
      yield EMPTY_BYTES;
    }
    const comparison = new Comparison();
    let isOwnMachine = false;
    try {
      const created = this.#create();
      isOwnMachine = created !== request.machine;
      const copy: Machine<State> = isOwnMachine ? created : Reflect.construct(created.constructor, []);
      requireFinished('restore', copy.restore(decoding.end() as State));
      yield* comparison.run(state, requireSync('snapshot', copy.snapshot(request.context)));
    } catch (cause) {
      return { error: trialFailedError(changes, cause, isOwnMachine), isHarmless: false };
    }
    const difference = comparison.difference ?? findVanished(changes, comparison.kinds);
    const isHarmless = difference?.isOfExactKind === true;
    // Private fields may only have passed because they still had their initial values. PBFT snapshots too often to try again.
    const isFinal = this.#isCanonical || (!comparison.hasPrivateFields && countBytes(chunks) > MAX_ALWAYS_TRIED_BYTES);
    if (isFinal && request.isEarlyCheck !== true && (difference === null || acceptsHarmless))
      for (const kind of changes.keys()) verifiedKinds.add(kind);
    return difference === null ? 'passed' : { error: differenceError(difference), isHarmless };
  }
}

function* analyze(state: unknown, format: Format): Steps<Candidate> {
  const encoding = new ExactEncoding(state, { modes: FORMATS[format], findsChanges: true });
  yield* encoding.analyze();
  return { format, analysis: encoding, output: encoding };
}

function* takeBytes(candidate: Candidate): Steps<Uint8Array[]> {
  if (Array.isArray(candidate.output)) return candidate.output;
  const chunks: Uint8Array[] = [];
  for (const chunk of iterateChunks(candidate.output)) {
    if (chunk.length > 0) chunks.push(chunk);
    yield EMPTY_BYTES;
  }
  candidate.output = chunks;
  return chunks;
}

export function hasRoomForCopy(chunks: readonly Uint8Array[]): boolean {
  const heap = getHeapStatistics();
  // The state is in the heap already, so a copy and its comparison cannot take much more than all that is in use.
  const copyBytes = Math.min(HEAP_BYTES_PER_BYTE * countBytes(chunks), 2 * heap.used_heap_size);
  return !isHeapAbove(MAX_HEAP_FRACTION, { ...heap, used_heap_size: heap.used_heap_size + copyBytes });
}

function isExactKind(kind: string): boolean {
  return EXACT_KINDS.has(kind);
}

/** The original lacks what its encoding found if `restore` has reached it through a closure, and changed it in place. */
function findVanished(changes: ReadonlyMap<string, string>, kinds: ReadonlySet<string>): Difference | null {
  const lossy = [...changes].filter(([kind]) => !isExactKind(kind));
  const expected = lossy.length > 0 ? lossy : [...changes];
  if (expected.some(([kind]) => kinds.has(kind))) return null;
  const [kind = '', path = ''] = expected[0] ?? [];
  return { kind, path, partPath: path, isOfExactKind: lossy.length === 0 };
}

const REMEDY = 'Convert it in snapshot() and restore(), or set a codecs.state that also reads the earlier snapshots';

function differenceError({ kind, path, partPath }: Difference): StateChangedError {
  const loss =
    partPath === path ? 'which restore() does not bring back' : `and state${partPath} differs after restore()`;
  return new StateChangedError(`state${path} is ${kind}, ${loss}. ${REMEDY}`);
}

function trialFailedError(
  changes: ReadonlyMap<string, string>,
  cause: unknown,
  isOwnMachine: boolean,
): StateChangedError {
  const [kind, path] = [...changes].at(0) ?? [];
  const problem = `state${path} is ${kind}, and a trial of restore() failed: ${asError(cause).message}`;
  const remedy = isOwnMachine ? REMEDY : 'Let options.stateMachine return a new machine from each call';
  return new StateChangedError(`${problem}. ${remedy}`, { cause });
}
