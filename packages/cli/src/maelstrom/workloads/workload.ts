/** The interface of a workload, and helpers to parse responses and report findings. */
import type { SeededStream } from '../../chaos/seeded-stream.ts';
import { type Body } from '../protocol.ts';
import type { TopologyName } from './sets.ts';

/** Sends a request to the client's node. Throws `RpcError`, or `InvalidReplyError` for a wrong response type. */
export type SendRequest = (request: Body) => Promise<Body>;

/** One logical client. Its state is discarded after an operation with an unknown outcome. */
export interface Session {
  /** Runs an operation and returns its result. Throws `RpcError` or `InvalidReplyError`. */
  perform(invocation: Invocation): Promise<unknown>;
}

export interface WorkloadOptions {
  readonly random: SeededStream;
  readonly topology: TopologyName;
  readonly concurrency: number;
  readonly keyCount: number | null;
  readonly maxTransactionLength: number | null;
  readonly maxWritesPerKey: number | null;
  readonly consistencyModel: ConsistencyModel;
}

export const CONSISTENCY_MODELS = ['read-uncommitted', 'read-committed'] as const;
export type ConsistencyModel = (typeof CONSISTENCY_MODELS)[number];

/** The verdict of a workload's check. */
export interface Findings {
  readonly result: 'valid' | 'invalid' | 'unknown';
  /** Sentences that describe the violations, or why the result is undecided. */
  readonly reasons: readonly string[];
  /** Measurements by name. */
  readonly metrics: Readonly<Record<string, unknown>>;
}

export interface Workload {
  /** Called once, after all nodes are initialized. */
  setup?(sendersByNode: ReadonlyMap<string, SendRequest>): Promise<void>;
  createSession(send: SendRequest): Session;
  /** Returns a worker's next operation. Workers are the concurrent client loops, numbered 0 to `concurrency` - 1. */
  nextInvocation(worker: number): Invocation;
  /**
   * The read that each worker performs after the fault phase. It is retried until the check passes or time runs out.
   */
  readonly finalRead?: Invocation;
  check(history: readonly Operation[]): Findings;
}

/** Thrown when a node sends a response that the workload does not allow. This counts as a bug in the node. */
export class InvalidReplyError extends Error {
  override readonly name = 'InvalidReplyError';
}

/** Returns a field of a response. Throws `InvalidReplyError` if the field's value is invalid. */
export function readField<T>(reply: Body, name: string, isValid: (value: unknown) => value is T, expected: string): T {
  const value = reply[name];
  if (isValid(value)) return value;
  throw new InvalidReplyError(`answered ${JSON.stringify(reply)}; expected "${name}" to be ${expected}`);
}

export const isArray = (value: unknown): value is unknown[] => Array.isArray(value);
export const isInteger = (value: unknown): value is number => Number.isSafeInteger(value);
export const isPresent = (value: unknown): value is unknown => value !== undefined;

/**
 * Returns the verdict: invalid if there are violations, unknown if `undecidedReasons` is not empty, otherwise valid.
 */
export function toFindings(
  violations: readonly string[],
  undecidedReasons: readonly string[],
  metrics: Readonly<Record<string, unknown>>,
): Findings {
  if (violations.length > 0) return { result: 'invalid', reasons: violations, metrics };
  if (undecidedReasons.length > 0) return { result: 'unknown', reasons: undecidedReasons, metrics };
  return { result: 'valid', reasons: [], metrics };
}

const MAX_SHOWN_EXAMPLES = 5;

/** Formats a list such as "a, b, c, d, e, and 3 more", with at most five items. */
export function formatExamples(items: readonly unknown[]): string {
  const shown = items
    .slice(0, MAX_SHOWN_EXAMPLES)
    .map((item) => (typeof item === 'string' ? item : JSON.stringify(item)));
  return `${shown.join(', ')}${items.length > MAX_SHOWN_EXAMPLES ? `, and ${items.length - MAX_SHOWN_EXAMPLES} more` : ''}`;
}

export interface Percentiles {
  readonly median: number;
  readonly p95: number;
  readonly p99: number;
  readonly max: number;
}

/** Computes percentiles by nearest rank, rounded to tenths. Returns null for an empty list. */
export function computePercentiles(values: readonly number[]): Percentiles | null {
  const sorted = [...values].sort((a, b) => a - b);
  if (sorted.length === 0) return null;
  const valueAt = (fraction: number): number => {
    const value = sorted[Math.max(0, Math.ceil(fraction * sorted.length) - 1)] ?? 0;
    return Math.round(value * 10) / 10;
  };
  return { median: valueAt(0.5), p95: valueAt(0.95), p99: valueAt(0.99), max: valueAt(1) };
}

/** An operation to run: `f` is its name, `value` its argument. */
export interface Invocation {
  readonly f: string;
  readonly value: unknown;
}

/**
 * An operation in the history. Its outcome is `ok` if it took effect, `fail` if it did not, and `info` if that is
 * unknown. `invokedAt` and `completedAt` are positions in the history, which define the order. An `info` operation
 * never completes.
 */
export interface Operation extends Invocation {
  /**
   * The client's logical process, as in Jepsen. A process runs one operation at a time, and is retired after an unknown
   * outcome.
   */
  readonly process: number;
  readonly node: string;
  /** Whether this is a final read, after the faults. These reads show whether the nodes have converged. */
  readonly final: boolean;
  readonly outcome: 'ok' | 'fail' | 'info';
  /** The result of an `ok` operation, else null. */
  readonly result: unknown;
  readonly error: { readonly code: number; readonly text: string } | null;
  readonly invokedAt: number;
  /** Infinity for `info`. */
  readonly completedAt: number;
  /** Time since the start of the run. */
  readonly invokedMs: number;
  readonly completedMs: number;
}
