/**
 * The codec of a job's payload and of its dead letter. A workflow is stored in the field `trace`, and a guarded lane in
 * `priority`, because the previous release copies no unknown field into a dead letter, or back.
 */
import { MAX_ERROR_LENGTH } from '../../recipes/shared/error-text.ts';
import type { Entry, FinishedStep, OpenWait, Priority } from '../../store/types.ts';
import { misuseError } from '../../support/error.ts';
import { isGuarded, type Lane, toGuardedLane, toPriority } from './keys.ts';

/**
 * Payloads of at least this length are padded to reserve space for an error message. As a result, `add` immediately
 * rejects a job that would later be too large to dead-letter.
 */
const LARGE_PAYLOAD_BYTES = 200_000;
const PADDING_BYTES = 14 * MAX_ERROR_LENGTH;

/** Steps, waits and messages count together. */
export const MAX_STEPS = 200;
/** The limit of a workflow as JSON, and of a job's result. Each commit rewrites the whole payload. */
export const MAX_WORKFLOW_LENGTH = 64_000;

/** The options of `add` that are stored with a job, and kept if it is dead-lettered. */
export interface StoredJobOptions {
  /** The group key. Jobs with the same key share a concurrency limit. */
  readonly key?: string | undefined;
  /** The option `concurrency`. `atOnce` is the stored field name. Default: 1. */
  readonly atOnce?: number | undefined;
  readonly priority?: Exclude<Priority, 'normal'> | undefined;
}

/** What a payload and a dead letter have in common. */
export interface JobRecord extends StoredJobOptions {
  /** The tracing span in which the job was added, in W3C Trace Context format. */
  readonly traceparent?: string | undefined;
  /** Missing unless the job has a step, a wait, a message, a parent or `keepResult`. */
  readonly workflow?: Workflow | undefined;
  /** Stored only if `findAddOrder` could not tell it otherwise. */
  readonly addOrder?: string | undefined;
  readonly value: unknown;
}

export interface Payload extends JobRecord {
  /** The job's id. It is stored in the payload only if it is too long to be part of the payload's storage key. */
  readonly id: string;
  /** The attempts that the job had used when it stored its last step. A dead letter lacks it, so `retry` resets it. */
  readonly attemptsBeforeStep?: number | undefined;
}

export interface Workflow {
  /** The job's first sort key, which starts its idempotency keys. `retry` gives the job a new path, but keeps this. */
  readonly origin: string;
  /** Whether the job is a child, or has begun a step or a wait (Q15 in SPEC.md). */
  readonly hasBegun: boolean;
  /** Whether the job belongs in a guarded lane (see `Lane`). */
  readonly isGuarded: boolean;
  /** The finished steps and waits, in the order in which they were stored. */
  readonly steps: readonly FinishedStep[];
  readonly waits: readonly Wait[];
  /** The messages that no `receive` has taken. */
  readonly inbox: readonly Message[];
  /** How long the handler may be quiet before the job is suspended. */
  readonly patienceMs?: number | undefined;
  /** The option `keepResult`. */
  readonly keepMs?: number | undefined;
  readonly parent?: ParentLink | undefined;
}

export interface Wait extends Omit<OpenWait, 'children'> {
  /** The children of a `fanOut`. Their ids start with `batch`. */
  readonly children?: { readonly batch: string; readonly count: number } | undefined;
  /** Set if the handler had not called this wait when it was last suspended, as after a change of its code. */
  readonly isDormant?: true | undefined;
}

export interface Message {
  readonly name: string;
  readonly value: unknown;
  readonly sentMs: number;
}

export interface ParentLink {
  readonly queue: string;
  readonly id: string;
  readonly origin: string;
  /** The child's place among the parent's joins: BATCH/INDEX in `keys.ts`. */
  readonly slot: string;
}

interface StoredTrace extends Partial<Pick<Workflow, 'patienceMs' | 'keepMs'>>, Pick<Workflow, 'origin' | 'steps'> {
  /** The traceparent. */
  readonly parent?: string | undefined;
  readonly isUnbegun?: true | undefined;
  readonly waits?: Workflow['waits'] | undefined;
  readonly inbox?: Workflow['inbox'] | undefined;
  readonly join?: ParentLink | undefined;
}

interface StoredRecord {
  readonly priority?: Lane | undefined;
  readonly trace?: string | StoredTrace | undefined;
}

export function createWorkflow(origin: string): Workflow {
  return { origin, hasBegun: false, isGuarded: false, steps: [], waits: [], inbox: [] };
}

export function hasBegunSteps(job: Pick<JobRecord, 'workflow'> | undefined): boolean {
  return job?.workflow?.hasBegun === true;
}

/**
 * Returns the string that orders the jobs with one id by their adds, whatever has failed or was retried since. It is the
 * job's first sort key, unless `replace` had to raise it. A revision would not survive a copy of the store.
 */
export function findAddOrder({ addOrder, workflow }: Omit<JobRecord, 'value'>, originalSortKey = ''): string {
  return addOrder ?? workflow?.origin ?? originalSortKey;
}

export function compareNewestFirst(a: { readonly addOrder: string }, b: { readonly addOrder: string }): number {
  return Number(a.addOrder < b.addOrder) - Number(a.addOrder > b.addOrder);
}

/** Returns the lane as it is stored, where `normal` is left out. */
export function findLane({ priority, workflow }: Omit<JobRecord, 'value'>): Lane | undefined {
  return workflow?.isGuarded ? toGuardedLane(priority) : priority;
}

export function checkWorkflowLength(workflow: Workflow): void {
  if (JSON.stringify(toStoredTrace(workflow)).length <= MAX_WORKFLOW_LENGTH) return;
  const problem = `The results of this job's steps and waits, with its messages, exceed ${MAX_WORKFLOW_LENGTH} characters as JSON`;
  throw misuseError(`${problem}. Store a large value elsewhere, and pass a reference to it.`);
}

/** Serializes `record` with an added field `value`, whose content is the already serialized `json`. */
export function formatRecord(record: Omit<JobRecord, 'value'>, json: string, shouldPad = true): string {
  const { traceparent, workflow, ...otherFields } = record;
  const trace = workflow === undefined ? traceparent : { parent: traceparent, ...toStoredTrace(workflow) };
  const fields = JSON.stringify({ ...otherFields, priority: findLane(record), trace }).slice(1, -1);
  const text = `{${fields}${fields === '' ? '' : ','}"value":${json}}`;
  return shouldPad && text.length >= LARGE_PAYLOAD_BYTES ? text + ' '.repeat(PADDING_BYTES) : text;
}

/** Returns the text of a stored payload or dead letter with some fields changed. */
export function rewriteRecord(stored: Entry, changes: Partial<Omit<Payload, 'value'>>): string {
  const { value = null, ...fields } = parseRecord(stored);
  return formatRecord({ ...fields, ...changes }, JSON.stringify(value));
}

export function parseRecord<Fields extends JobRecord = JobRecord>(stored: Entry): Partial<Fields> & JobRecord {
  const record = parseObject<StoredRecord>(stored) ?? { value: new TextDecoder().decode(stored.bytes) };
  return decodeRecord(record) as Partial<Fields> & JobRecord;
}

export function decodeRecord(record: object): JobRecord {
  const { trace, priority: lane, ...fields } = record as StoredRecord & JobRecord;
  const priority = toPriority(lane);
  const options = priority === 'normal' ? fields : { ...fields, priority };
  if (typeof trace !== 'object' || trace === null) return trace ? { ...options, traceparent: trace } : options;
  const { parent: traceparent, isUnbegun, waits = [], inbox = [], join: parent, ...otherFields } = trace;
  // A worker of the previous release stores steps without clearing the flag.
  const hasBegun = isUnbegun === undefined || trace.steps.length > 0;
  const workflow = { ...otherFields, hasBegun, isGuarded: isGuarded(lane), waits, inbox, parent };
  return { ...options, traceparent, workflow };
}

export function parsePayload(jobPath: string, stored: Entry): Payload {
  const payload = parseRecord<Payload>(stored);
  return {
    ...payload,
    id: payload.id ?? decodeURIComponent(jobPath.slice(0, jobPath.indexOf('/'))),
    value: payload.value,
  };
}

/**
 * Parses a JSON object. Returns null for any other value, which can occur only if a program wrote the queue's keys
 * directly.
 */
export function parseObject<T>(stored: Entry): Partial<T> | null {
  try {
    const value = stored.json<Partial<T> | null>();
    return typeof value === 'object' ? value : null;
  } catch {
    return null;
  }
}

function toStoredTrace({ origin, steps, hasBegun, waits, inbox, patienceMs, keepMs, parent }: Workflow): StoredTrace {
  return {
    origin,
    steps,
    isUnbegun: hasBegun ? undefined : true,
    waits: waits.length > 0 ? waits : undefined,
    inbox: inbox.length > 0 ? inbox : undefined,
    patienceMs,
    keepMs,
    join: parent,
  };
}
