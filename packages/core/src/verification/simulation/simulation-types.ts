/** What a caller passes to a simulation: its options, actors and observer. */
import type { ByteReader, ByteWriter } from '../../base/bytes.ts';
import type { Activity, Protocol, ProtocolTypes } from './protocol.ts';
import type { QueuedEvent } from './world/event-queue.ts';
import type { Latency } from './world/latency.ts';
import type { DiskSpeed } from './world/member-world.ts';
import type { NetworkObserver } from './world/network.ts';

/** Options of a simulation. */
export interface SimulationOptions<Types extends ProtocolTypes> {
  readonly protocol: Protocol<Types>;
  readonly seed: number;
  /** The network latency in the absence of faults. */
  readonly latency?: Latency;
  readonly diskSpeed?: DiskSpeed;
  /** Whether members may stop by themselves. If not, such a stop is reported as a violation. */
  readonly mayStop?: boolean;
  /** Names of the protocol's own invariants to check. Default: all. */
  readonly rules?: ReadonlySet<string>;
}

/**
 * Something that acts on the cluster from outside, such as clients. It has timers and receives the outcomes of all
 * requests.
 */
export interface Actor<Outcome> {
  onTimer(token: number): void;
  /** Called with the outcome of a request. It is never called from within `sendRequest`. */
  onOutcome(id: number, outcome: Outcome): void;
  save(writer: ByteWriter): void;
  load(reader: ByteReader): void;
}

/** Observes a simulation from within its steps. It must not change anything. */
export interface Observer extends NetworkObserver {
  /** Called before an event is processed, while the time is still that of the previous event. */
  onEvent(queued: QueuedEvent): void;
  /** Called when a member's process reports what it is doing, for failure reports. */
  onActivity(member: number, activity: Activity | null): void;
  /** Called before time passes while all members stand still. */
  onSkip?(durationUs: number): void;
  /** Called twice per crash: just before it with `isAfterCrash` false, and just after it with `isAfterCrash` true. */
  onCrash?(member: number, isAfterCrash: boolean): void;
}
