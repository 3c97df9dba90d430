/** A job's history, open waits and unread messages, and their stored form. `payloads.ts` stores them with the job. */
import type { FinishedStep, OpenWait } from '../../store/types.ts';
import type { UnreadMessage } from '../../store/workflow-types.ts';
import { GUARD, type LaneSuffix } from './keys.ts';

/** The limit of a round's steps and waits. */
export const MAX_CALLS = 200;
/** The limit of a round's history as JSON, and of a job's result. Each commit rewrites the whole payload. */
export const MAX_WORKFLOW_LENGTH = 64_000;
/** An entry's `type` does not count toward that limit, so that every history that was stored without types still fits. */
const TYPE_FIELD_LENGTH = ',"type":"receive"'.length;

export interface Workflow extends Notes {
  /** The job's first sort key, which starts its idempotency keys. `retry` gives the job a new path, but keeps this. */
  readonly origin: string;
  /** Whether the job is a child, or has begun a step or a wait (Q15 in SPEC.md). */
  readonly hasBegun: boolean;
  /** The suffix of the lane with which the workflow was last stored. `findLaneSuffix` has the one that it needs. */
  readonly storedLaneSuffix: LaneSuffix;
  /** How the calls of this round have ended, in the order in which the handler learns of that (Q14). */
  readonly history: readonly HistoryEntry[];
  readonly waits: readonly Wait[];
  /** The messages that no `receive` has taken, in the order in which they were stored. */
  readonly inbox: readonly UnreadMessage[];
  /** The option `keepResult`. */
  readonly keepMs?: number | undefined;
  readonly parent?: ParentLink | undefined;
}

interface Notes {
  /** How often the job has continued. */
  readonly round?: number | undefined;
  /** The digests of the last messages' names and ids (Q17). */
  readonly receipts?: readonly string[] | undefined;
  /** Set by `cancel` with `unwind` (Q21). */
  readonly cancellation?: 'requested' | 'thrown' | undefined;
  /** The error of a handler that went on after its suspension. The next claim dead-letters the job with it (Q16). */
  readonly lateCallError?: string | undefined;
}

/** Identifies one of the handler's calls within a round. */
export interface CallName {
  readonly name: string;
  /** How many calls with this name came before, if any did. Only `receive` and `continue` repeat. */
  readonly turn?: number | undefined;
}

export type CallType = 'step' | 'continue' | OpenWait['type'];

export interface HistoryEntry extends Omit<FinishedStep, 'error'>, CallName {
  /** Missing in an old entry, unless that can only be a step. */
  readonly type?: CallType | undefined;
  readonly failure?: StoredFailure | undefined;
}

export interface StoredFailure {
  readonly code: 'StepFailed' | 'ChildFailed' | 'Cancelled';
  readonly message: string;
  /** For a `fanOut`, the indexes of the children that have no result. The entry's value has the others' results. */
  readonly missingChildren?: readonly number[] | undefined;
}

export interface Wait extends Omit<OpenWait, 'children'>, CallName {
  readonly children?: Children | undefined;
  /** Set if the handler had not called this wait when it was last suspended, as after a change of its code. */
  readonly isDormant?: true | undefined;
}

/** The children of a `fanOut`. Their ids are `BATCH.INDEX`. */
export interface Children {
  readonly batch: string;
  readonly count: number;
  /** The names of their queues. Missing in old records. */
  readonly queues?: readonly string[] | undefined;
}

export interface ParentLink {
  readonly queue: string;
  readonly id: string;
  readonly origin: string;
  /** The child's place among the parent's joins: BATCH/INDEX in `keys.ts`. */
  readonly slot: string;
  /** Set by `onFailure: 'throw'`. A stored failure then ends the child, instead of dead-lettering it (Q20). */
  readonly takesFailure?: true | undefined;
}

/**
 * An older process (Q22) copies entries, waits and the items of the inbox whole, but drops any other field that it does not
 * know. What it must keep and not receive is therefore an item of the inbox with an empty name.
 */
export interface StoredWorkflow extends Pick<Workflow, 'origin' | 'keepMs'> {
  /** The history. In a job that has continued, it can begin with `null` (see `encodeWorkflow`). */
  readonly steps: readonly (HistoryEntry | null)[];
  readonly isUnbegun?: true | undefined;
  readonly waits?: Workflow['waits'] | undefined;
  readonly inbox?: readonly InboxItem[] | undefined;
  readonly join?: ParentLink | undefined;
}

type InboxItem =
  UnreadMessage | { readonly name: ''; readonly late: UnreadMessage } | { readonly name: ''; readonly notes: Notes };

export function createWorkflow(origin: string): Workflow {
  return { origin, hasBegun: false, storedLaneSuffix: '', history: [], waits: [], inbox: [] };
}

export function isSameCall(a: CallName, b: CallName): boolean {
  return a.name === b.name && a.turn === b.turn;
}

export function findEntry({ history }: Workflow, call: CallName): HistoryEntry | undefined {
  return history.find((entry) => isSameCall(entry, call));
}

export function findWait({ waits }: Workflow, call: CallName): Wait | undefined {
  return waits.find((wait) => isSameCall(wait, call));
}

/** Returns the oldest unread message with the wait's name, unless it was sent after the wait's deadline (Q17). */
export function findMessage({ inbox }: Workflow, { name, type, dueMs = Infinity }: Wait): UnreadMessage | undefined {
  const oldest = type === 'receive' ? inbox.find((message) => message.name === name) : undefined;
  return oldest !== undefined && oldest.sentMs <= dueMs ? oldest : undefined;
}

/** Appends an entry, which closes its wait. Only a job whose result is kept stores the times. */
export function withEntry(workflow: Workflow, { startedMs, finishedMs, ...entry }: HistoryEntry): Workflow {
  const times = workflow.keepMs === undefined ? {} : { startedMs, finishedMs };
  const waits = workflow.waits.filter((wait) => !isSameCall(wait, entry));
  return { ...workflow, history: [...workflow.history, { ...entry, ...times }], waits };
}

/** Returns the length that `MAX_WORKFLOW_LENGTH` limits. */
export function measureHistory({ history, waits }: Workflow): number {
  return JSON.stringify([history, waits]).length - TYPE_FIELD_LENGTH * history.length;
}

/** A workflow is guarded as soon as it has anything that an older worker would misread (Q22). */
export function findLaneSuffix({ history, waits, round, cancellation, storedLaneSuffix }: Workflow): LaneSuffix {
  const isGuarded =
    (round ?? cancellation) !== undefined ||
    history.some(({ turn, failure }) => (turn ?? failure) !== undefined) ||
    waits.some(({ turn }) => turn !== undefined);
  return isGuarded ? GUARD : storedLaneSuffix;
}

export function encodeWorkflow(workflow: Workflow): StoredWorkflow {
  const { origin, history, hasBegun, waits, keepMs, parent, round, receipts, cancellation, lateCallError } = workflow;
  // Until 0.12: workers of 0.10.0 would receive a message that has missed the deadline of its wait.
  const isMissed = (wait: Wait): boolean => wait.type === 'receive' && findMessage(workflow, wait) === undefined;
  const lateNames = new Set(waits.filter(isMissed).map(({ name }) => name));
  const inbox = workflow.inbox.map((each): InboxItem => (lateNames.has(each.name) ? { name: '', late: each } : each));
  if ((round ?? receipts ?? cancellation ?? lateCallError) !== undefined)
    inbox.push({ name: '', notes: { round, receipts, cancellation, lateCallError } });
  // Until 0.12: a sender of 0.10.0 gives no id, and looks for a repeat only among this round's entries. `null` makes
  // that search throw before anything is stored. Its workers do not read the entries of a guarded job.
  const steps = round === undefined ? history : [null, ...history];
  return {
    origin,
    steps,
    isUnbegun: hasBegun ? undefined : true,
    waits: waits.length > 0 ? waits : undefined,
    inbox: inbox.length > 0 ? inbox : undefined,
    keepMs,
    join: parent,
  };
}

export function decodeWorkflow(stored: StoredWorkflow, storedLaneSuffix: LaneSuffix): Workflow {
  const { origin, isUnbegun, waits = [], inbox: items = [], keepMs, join: parent } = stored;
  const steps = stored.steps.filter((entry) => entry !== null);
  // Old records can have steps although the flag is set.
  const hasBegun = isUnbegun === undefined || steps.length > 0;
  // Whoever stored a wait's entry without a type also gave the lane a suffix. Any other such entry is a step.
  const history = storedLaneSuffix === '' ? steps.map((entry) => ({ ...entry, type: entry.type ?? 'step' })) : steps;
  const inbox = items.flatMap((item) => ('notes' in item ? [] : 'late' in item ? item.late : item));
  const notes = items.find((item) => 'notes' in item)?.notes;
  return { ...notes, origin, hasBegun, storedLaneSuffix, history, waits, inbox, keepMs, parent };
}
