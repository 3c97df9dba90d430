import type { ConsistencyVerdict, RecordedOperation } from '../recorded.ts';

/**
 * The anomalies that a history of transactions can have. G0 to G2 are Adya's phenomena ("Weak consistency", PhD thesis,
 * MIT 1999). The other names, including the `-process` and `-realtime` variants, are Elle's (Kingsbury and Alvaro,
 * "Elle: inferring isolation anomalies from experimental observations", VLDB 2020). docs/reference/anomalies.md explains each.
 */
export type Anomaly = (typeof ANOMALIES)[number];

export const ANOMALIES = [
  'thin-air-read',
  'duplicate-elements',
  'incompatible-order',
  'dirty-update',
  'G0',
  'G1a',
  'G1b',
  'G1c',
  'future-read',
  'internal',
  'lost-update',
  'G-single',
  'G-nonadjacent',
  'G2-item',
  'G0-process',
  'G1c-process',
  'G-single-process',
  'G2-item-process',
  'G0-realtime',
  'G1c-realtime',
  'G-single-realtime',
  'G2-item-realtime',
] as const;

/** An isolation level. */
export type TransactionModel =
  | 'read-uncommitted'
  | 'read-committed'
  | 'snapshot-isolation'
  | 'serializable'
  | 'strong-session-serializable'
  | 'strict-serializable';

/** The temporal order that a model requires transactions to respect. */
export type TimeOrder = 'none' | 'process' | 'realtime';

/**
 * Adya's level PL-1 forbids only G0. Thin-air reads and duplicate elements cannot occur in his formalism at all, so
 * they are forbidden at every level.
 */
const READ_UNCOMMITTED: readonly Anomaly[] = ['thin-air-read', 'duplicate-elements', 'G0'];
/** PL-2 forbids G1. Elle counts dirty updates and incompatible orders as G1a, and future reads as G1c. */
const READ_COMMITTED: readonly Anomaly[] = [
  ...READ_UNCOMMITTED,
  'incompatible-order',
  'dirty-update',
  'G1a',
  'G1b',
  'G1c',
  'future-read',
];
const SNAPSHOT: readonly Anomaly[] = [...READ_COMMITTED, 'internal', 'lost-update', 'G-single', 'G-nonadjacent'];
const SERIALIZABLE: readonly Anomaly[] = [...SNAPSHOT, 'G2-item'];

/** The anomalies that each model forbids. */
export const FORBIDDEN_ANOMALIES: Readonly<Record<TransactionModel, ReadonlySet<Anomaly>>> = {
  'read-uncommitted': new Set(READ_UNCOMMITTED),
  'read-committed': new Set(READ_COMMITTED),
  'snapshot-isolation': new Set(SNAPSHOT),
  serializable: new Set(SERIALIZABLE),
  'strong-session-serializable': new Set(ANOMALIES.filter((anomaly) => !anomaly.endsWith('-realtime'))),
  'strict-serializable': new Set(ANOMALIES.filter((anomaly) => !anomaly.endsWith('-process'))),
};

export const TIME_ORDER: Readonly<Record<TransactionModel, TimeOrder>> = {
  'read-uncommitted': 'none',
  'read-committed': 'none',
  'snapshot-isolation': 'none',
  serializable: 'none',
  'strong-session-serializable': 'process',
  'strict-serializable': 'realtime',
};

/** One step of a transaction. Keys and elements are ids in the history's `InternTable`. */
export type Step =
  | { readonly type: 'append'; readonly key: number; readonly element: number }
  | { readonly type: 'write'; readonly key: number; readonly element: number }
  | { readonly type: 'list'; readonly key: number; readonly elements: readonly number[] }
  | { readonly type: 'read'; readonly key: number; readonly element: number };

export interface Transaction {
  readonly id: number;
  readonly operation: RecordedOperation;
  readonly outcome: 'ok' | 'fail' | 'info';
  /** The steps in order. Unless the outcome is `ok`, reads are omitted, because the client never saw their results. */
  readonly steps: readonly Step[];
}

/**
 * The kinds of dependencies between transactions: write-write, write-read, read-write, process order and real-time
 * order.
 */
export type DependencyType = 'ww' | 'wr' | 'rw' | 'process' | 'realtime';

/** One edge of a cycle. `sentence` explains why `from` must come before `to`. */
export interface Dependency {
  readonly type: DependencyType;
  /** Positions in the violation's `transactions`. */
  readonly from: number;
  readonly to: number;
  readonly sentence: string;
}

/** An anomaly found in a history. The isolation level may either forbid or tolerate it. */
export interface TransactionViolation {
  readonly anomaly: Anomaly;
  /** The transactions involved, in cycle order if the anomaly is a cycle. */
  readonly transactions: readonly RecordedOperation[];
  /** The edges of the cycle, in order. Empty if the anomaly is not a cycle. */
  readonly cycle: readonly Dependency[];
  /** A human-readable description of the violation. */
  readonly sentence: string;
}

/** The result of `checkTransactions`. */
export interface TransactionVerdict extends ConsistencyVerdict<TransactionViolation> {
  readonly model: TransactionModel;
  /** Number of anomalies of each kind. Cycles count once per strongly connected component. */
  readonly anomalies: Readonly<Partial<Record<Anomaly, number>>>;
  /** Anomalies that were found but that the model allows. */
  readonly tolerated: readonly TransactionViolation[];
  /** On a `valid` verdict, explains why anomalies may have gone unnoticed. Absent if there is no such reason. */
  readonly caveat?: string;
  readonly transactions: Readonly<Record<'ok' | 'fail' | 'info', number>>;
}
