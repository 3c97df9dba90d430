import type { Clock } from '../support/clock.ts';
import type { Endpoint } from '../transport/http2/endpoints.ts';
import type { MemberConnection } from '../transport/http2/member-connection.ts';

export const SERVICE = '/polder.registers.v1.Registers';

export interface RegisterConnection extends Pick<MemberConnection, 'call'> {
  /** Absent for a member in this process. */
  readonly endpoint?: Endpoint;
}

/** Chooses the member for register requests. `tried` has the addresses that have failed a call. */
export interface MemberSource {
  /** Returns the current member, unless it must be found or probed first, or was tried. */
  current(tried: ReadonlySet<string>): RegisterConnection | null;
  /** Finds a ready member that was not tried. Rejects with a `ClientError` if there is none. */
  find(tried: ReadonlySet<string>): Promise<RegisterConnection>;
  /**
   * Finds another member that has a majority. Waits at most `waitMs`, and not at all if that was in vain recently. The
   * search continues in the background. Absent if there is no other member.
   */
  findMajority?(minority: RegisterConnection, waitMs: number): Promise<RegisterConnection | null>;
  /** Converts a time on this process's monotonic clock to the member's wall clock. */
  toMemberTime(connection: RegisterConnection, monotonicMs: number): bigint;
  onAttemptEnded?(connection: RegisterConnection, durationMs: number): void;
  /** Sends later requests to another member. */
  leave(connection: RegisterConnection): void;
}

export interface CallEnvironment {
  readonly clock: Clock;
  readonly closeSignal: AbortSignal;
}
