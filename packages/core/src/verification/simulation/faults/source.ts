import type { Fault } from './fault.ts';

/** What a source of faults may read about the cluster. */
export interface Scene {
  readonly ids: readonly number[];
  /** Roughly how long members wait for each other before they act, in microseconds. Faults last a few times as long. */
  readonly paceUs: number;
  /** Returns a running member that says it leads, or 0. */
  leader(): number;
  /** Whether `crash` and `blackout` should aim at critical moments; default: no. */
  readonly aims?: boolean;
  /** Whether the member runs and takes part in the protocol. */
  isReady(id: number): boolean;
  /** Returns at how many points `crashInCall` could have interrupted the member's latest event with any, and its longest. */
  steps?(id: number): { readonly latest: number; readonly most: number };
  /** Whether some of the member's disk operations hang. Default: no. */
  isStalled?(id: number): boolean;
  /** Returns the number of durable bytes in each of the member's files. */
  durableSizes(id: number): ReadonlyMap<string, number>;
}

/** Returns a random integer from 0 to `bound` - 1. */
export type Draw = (bound: number) => number;

/** A fault to come. It is plain JSON, so that a plan can be saved half-way. */
export interface PlannedStep {
  readonly afterUs: number;
  readonly act: Act;
  /** The name of the source that planned it. The nemesis fills it in. */
  readonly source?: string;
}

/** A fault, or an instruction that becomes one when its time comes, because it depends on the cluster's state. */
export type Act =
  | Fault
  | { readonly type: 'crashLeader' }
  | { readonly type: 'isolateLeader' }
  | { readonly type: 'recoverAll' }
  /** Only after `await`: cuts off the member to which the message was sent, or the leader if there was no message. */
  | { readonly type: 'isolatePeer' }
  /** Begins the steps at the next such moment, or at any that nothing else waits for. In them, member 0 stands for the member whose moment it is. */
  | { readonly type: 'await'; readonly moment: Moment | 'any'; readonly steps: readonly PlannedStep[] };

/** A moment at which a crash of the member reveals mistakes that are hidden otherwise. */
export type Moment =
  /** It has sent a message while data was not durable. Each kind of message gets its turn. */
  | 'sent'
  /** One of its writes is durable, and the next is not. */
  | 'stored'
  /** It has just answered a client. */
  | 'answered'
  /** It has just begun to lead. */
  | 'elected'
  /** It has just started again. */
  | 'restarted';

/** Whether it is already known what will break. */
export function isFault(act: Act): act is Fault {
  return !['crashLeader', 'isolateLeader', 'recoverAll', 'isolatePeer', 'await'].includes(act.type);
}

/** A kind of trouble that a scenario may ask for. */
export interface FaultSource {
  readonly name: string;
  /** How often the source is chosen, relative to the others. */
  readonly weight: number;
  /** Returns the faults of one incident. */
  readonly plan: (scene: Scene, draw: Draw) => readonly PlannedStep[];
}

export function source(name: string, weight: number, plan: FaultSource['plan']): FaultSource {
  return { name, weight, plan };
}

/** Returns a random member, or 0 if there is none. */
export function anyOf(ids: readonly number[], draw: Draw): number {
  return ids[draw(ids.length)] ?? 0;
}

/** Returns the members in random order. */
export function shuffled(ids: readonly number[], draw: Draw): number[] {
  const mixed = [...ids];
  for (let i = mixed.length - 1; i > 0; i--) {
    const j = draw(i + 1);
    [mixed[i], mixed[j]] = [mixed[j] as number, mixed[i] as number];
  }
  return mixed;
}

/** Plans these faults for this moment. */
export function now(...acts: readonly Act[]): PlannedStep[] {
  return acts.map((act) => ({ afterUs: 0, act }));
}
