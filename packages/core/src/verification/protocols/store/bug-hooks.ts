import type { ReplacementRules } from '../../../consensus/replacement.ts';
import type { Outbox, Replica } from '../../../consensus/replica.ts';
import type { StateMachine } from '../../../consensus/state-machine.ts';
import { CHECKPOINT_RULES, type CheckpointRules } from '../../../driver/checkpoints.ts';
import type { SnapshotRules } from '../../../driver/snapshot-install.ts';
import type { StallRules } from '../../../driver/stall-detector.ts';
import type { RepairRules } from '../../../driver/store-repair.ts';
import type { Transaction } from '../../../kv/engine.ts';
import type { IntegrityRules } from '../../../kv/integrity/rules.ts';
import { Lessor } from '../../../kv/lease/lessor.ts';
import type { KvRequest, KvResult } from '../../../kv/request.ts';
import type { WatchRules } from '../../../kv/watch/watches.ts';
import type { LogRules } from '../../../log/index.ts';
import type { Clock, DiskResult, World } from '../../../world/world.ts';
import type { StoreOutcome } from './types.ts';

/** Intercepts a member's disk I/O: `world` receives the disk operations, and `onResult` may alter their results. */
export interface DiskInterceptor {
  readonly world: World;
  readonly onResult: (token: number, result: DiskResult) => DiskResult;
}

/** What a wrapper around a replica knows about the member. */
export interface MemberInfo {
  readonly member: number;
  readonly members: readonly number[];
}

/**
 * The hooks that inject a bug into a simulated member. Each hook wraps a component or replaces some of its *rules*:
 * the individual decisions on which the component's correctness depends. Production code does not import this file.
 */
export interface BugHooks<Message, Rules> {
  readonly rules: Partial<Rules>;
  readonly logRules: Partial<LogRules>;
  /** Rewrites the ID of the member's data directory. */
  readonly directory: (directoryId: number) => number;
  readonly outbox: (outbox: Outbox<Message>) => Outbox<Message>;
  /** Wraps the replica. `outbox` is the outbox that the replica uses. */
  readonly replica: (replica: Replica<Message>, outbox: Outbox<Message>, self: MemberInfo) => Replica<Message>;
  readonly stateMachine: (
    machine: StateMachine<KvResult, KvRequest, KvResult>,
  ) => StateMachine<KvResult, KvRequest, KvResult>;
  readonly checkpointRules: CheckpointRules;
  readonly snapshotRules: Partial<SnapshotRules>;
  readonly stallRules: Partial<StallRules>;
  readonly repairRules: Partial<RepairRules>;
  readonly integrityRules: Partial<IntegrityRules>;
  readonly replacementRules: Partial<ReplacementRules>;
  /** Creates the lessor, which decides when leases expire. It may read a different clock than the driver. */
  readonly lessor: (clock: Clock) => Lessor;
  /** Splits a transaction of the durable store into the transactions that are actually written. */
  readonly transactionsOf: (transaction: Transaction) => readonly Transaction[];
  readonly watchRules: Partial<WatchRules>;
  /** Whether the member serves clients immediately after startup, without first catching up to the commit index. */
  readonly servesAtOnce: boolean;
  readonly disk: (interceptor: DiskInterceptor) => DiskInterceptor;
  readonly outcome: (outcome: StoreOutcome) => StoreOutcome;
  /** When to resubmit each proposal under a new ID: immediately (`at once`), or with the next proposal (`later`). */
  readonly proposesAgain: 'never' | 'at once' | 'later';
  /** Whether members accept damaged frames. */
  readonly readsDamagedFrames: boolean;
}

export function createEmptyBugHooks<Message, Rules>(): BugHooks<Message, Rules> {
  return {
    rules: {},
    logRules: {},
    directory: (directoryId) => directoryId,
    outbox: (outbox) => outbox,
    replica: (replica) => replica,
    stateMachine: (machine) => machine,
    checkpointRules: CHECKPOINT_RULES,
    snapshotRules: {},
    stallRules: {},
    repairRules: {},
    integrityRules: {},
    replacementRules: {},
    lessor: () => new Lessor(),
    transactionsOf: (transaction) => [transaction],
    watchRules: {},
    servesAtOnce: false,
    disk: (interceptor) => interceptor,
    outcome: (outcome) => outcome,
    proposesAgain: 'never',
    readsDamagedFrames: false,
  };
}
