import type { Network, ProposalWindow } from '@polder/core/internal';
import type { Clock } from '../../base/clock.ts';
import type { CallOptions } from '../../host/calls.ts';
import type { TransportLogger } from '../../transport/logger.ts';
import type { SqliteMachine } from '../machine/machine.ts';

/** What transactions and the write lock need from their member. */
export interface WritingMember {
  readonly id: number;
  readonly clock: Clock;
  readonly logger: Pick<TransportLogger, 'warn'>;
  readonly electionTimeoutMs: number;
  /** Aborts when the member closes or stops. */
  readonly closeSignal: AbortSignal;
  /** The leader's id, or 0 if none is known. */
  readonly leader: number;
  readonly logPosition: { readonly lastIndex: number; readonly appliedIndex: number };
  /** The state machine if it is ready to create batches, otherwise null. */
  readonly writableMachine: SqliteMachine | null;
  readonly proposalWindow?: ProposalWindow | undefined;
  /** Returns the error for any transaction, if this member may never write. */
  findRefusal?(): Error | null;
  /** Resolves once this member has applied the command, with whether it took effect. */
  propose(command: Uint8Array): Promise<{ readonly index: number; readonly result: boolean }>;
  /** Resolves once this member has applied everything that was committed before the call. */
  readBarrier(options?: CallOptions): Promise<unknown>;
  transferLeadership(): Promise<unknown>;
  isConnected(peer: number): boolean;
  connect(onFrame: (from: number, frame: Uint8Array) => void, onLeaderChange: () => void): Network;
}
