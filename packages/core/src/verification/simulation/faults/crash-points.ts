/**
 * Detects crash points: the moments at which a crash is most likely to expose a bug. Randomly timed faults rarely hit
 * them, because a write is in flight for less than a millisecond.
 */
import { type FieldSerializer, SerializableState } from '../../../consensus/codecs.ts';
import { json } from '../json-codecs.ts';
import type { ProtocolTypes } from '../protocol.ts';
import type { Simulation } from '../simulation.ts';
import { linksBetween } from './partitions.ts';
import type { CrashPoint, PlannedStep } from './source.ts';

const NON_SEND_POINTS = ['stored', 'answered', 'elected', 'restarted'] as const satisfies readonly CrashPoint[];

interface PendingPlan {
  /** The crash point that triggers the steps. */
  readonly moment: CrashPoint;
  /** The kind of message to wait for. Used only by the `sent` crash point. */
  readonly kind: number;
  readonly steps: readonly PlannedStep[];
}

/** A snapshot of a member after its last batch of events. */
interface MemberSnapshot {
  /** How many times the member has crashed, or -1 while it is down. */
  readonly incarnation: number;
  /** Nonzero while some of the member's writes are not durable yet. */
  readonly pendingSyncs: number;
  readonly isLeader: boolean;
}

/** Holds planned fault steps until their crash point is reached. */
export class CrashPoints<Types extends ProtocolTypes> extends SerializableState {
  readonly #simulation: Simulation<Types>;
  readonly #onReached: (steps: readonly PlannedStep[]) => void;
  #pendingPlans: PendingPlan[] = [];
  #snapshots: MemberSnapshot[];
  /** The messages sent during the current batch of events: maps each message kind to its last receiver. */
  readonly #receiverByKind = new Map<number, number>();
  #hasResponded = false;

  /** `onReached` is called with the steps whose crash point has been reached. */
  constructor(simulation: Simulation<Types>, onReached: (steps: readonly PlannedStep[]) => void) {
    super();
    this.#simulation = simulation;
    this.#onReached = onReached;
    this.#snapshots = simulation.ids.map((id) => this.#takeSnapshot(id));
  }

  /**
   * Schedules the steps for the next occurrence of the requested crash point. For `any`, picks a crash point that no
   * other plan is waiting for, so rare points are hit as often as frequent ones. Half of these picks consider only the
   * `sent` points, because a message may acknowledge data that is not durable yet.
   */
  scheduleAt(
    requestedPoint: CrashPoint | 'any',
    steps: readonly PlannedStep[],
    randomBelow: (bound: number) => number,
  ): void {
    const sendPoints = this.#simulation.protocol.frameKinds.map((_, kind) => ({ moment: 'sent' as const, kind }));
    const nonSendPoints =
      requestedPoint === 'any' && randomBelow(2) === 0 ? [] : NON_SEND_POINTS.map((moment) => ({ moment, kind: 0 }));
    const availablePoints = [...sendPoints, ...nonSendPoints].filter(
      ({ moment, kind }) =>
        (requestedPoint === 'any' || requestedPoint === moment) &&
        !this.#pendingPlans.some((plan) => plan.moment === moment && plan.kind === kind),
    );
    const chosenPoint = availablePoints[randomBelow(Math.max(1, availablePoints.length))];
    if (chosenPoint === undefined) return;
    if (this.#pendingPlans.length === 0) this.#snapshots = this.#simulation.ids.map((id) => this.#takeSnapshot(id));
    this.#pendingPlans.push({ ...chosenPoint, steps });
    this.#updateHooks();
  }

  stop(): void {
    this.#pendingPlans = [];
    this.#updateHooks();
  }

  onOutcome(outcome: Types['outcome']): void {
    if (this.#pendingPlans.length === 0) return;
    this.#hasResponded ||= this.#simulation.protocol.answerOf(outcome).completion === 'ok';
  }

  /** Saves or restores the pending plans. */
  serializeFields(field: FieldSerializer): void {
    this.#pendingPlans = field(json(), this.#pendingPlans);
    this.#snapshots = field(json(), this.#snapshots);
    this.#updateHooks();
  }

  #updateHooks(): void {
    const isWaiting = this.#pendingPlans.length > 0;
    this.#simulation.onTurn = isWaiting ? (member) => this.#onBatchEnd(member) : null;
    this.#simulation.network.onKind = isWaiting ? (kind, to) => this.#receiverByKind.set(kind, to) : null;
  }

  #onBatchEnd(member: number): void {
    const before = this.#snapshots[member - 1] as MemberSnapshot;
    const after = this.#takeSnapshot(member);
    this.#snapshots[member - 1] = after;
    const isReached: { readonly [moment in CrashPoint]: boolean } = {
      sent: after.pendingSyncs > 0 && this.#receiverByKind.size > 0,
      stored: after.pendingSyncs > 0 && after.pendingSyncs < before.pendingSyncs,
      answered: this.#hasResponded,
      elected: after.isLeader && !before.isLeader,
      restarted: after.incarnation !== before.incarnation,
    };
    const triggeredPlan = this.#pendingPlans.find(
      ({ moment, kind, steps }) =>
        isReached[moment] &&
        (moment !== 'sent' || this.#receiverByKind.has(kind)) &&
        steps.every(({ among }) => among?.includes(member) ?? true),
    );
    const peer = triggeredPlan?.moment === 'sent' ? (this.#receiverByKind.get(triggeredPlan.kind) ?? 0) : 0;
    this.#receiverByKind.clear();
    this.#hasResponded = false;
    if (triggeredPlan === undefined) return;
    this.#pendingPlans = this.#pendingPlans.filter((plan) => plan !== triggeredPlan);
    this.#updateHooks();
    this.#onReached(triggeredPlan.steps.map((step) => ({ ...step, ...this.#resolveStep(step, member, peer) })));
  }

  /**
   * Fills in a step's placeholders. Member 0 stands for `member`, which reached the crash point. `isolatePeer` targets
   * `peer`, the receiver of the triggering message, or the leader if there was no such message.
   */
  #resolveStep({ afterUs, act }: PlannedStep, member: number, peer: number): PlannedStep {
    // A replay injects faults first within each microsecond. Without a delay, the fault would precede its trigger.
    const delayUs = Math.max(1, afterUs);
    if ('member' in act && act.member === 0) return { afterUs: delayUs, act: { ...act, member } };
    if (act.type !== 'isolatePeer') return { afterUs: delayUs, act };
    if (peer === 0) return { afterUs: delayUs, act: { type: 'isolateLeader' } };
    const others = this.#simulation.ids.filter((id) => id !== peer);
    return { afterUs: delayUs, act: { type: 'partition', shape: 'isolate', links: linksBetween([peer], others) } };
  }

  #takeSnapshot(id: number): MemberSnapshot {
    const member = this.#simulation.member(id);
    const incarnation = member.alive ? member.world.epoch : -1;
    return { incarnation, pendingSyncs: member.world.pendingSyncs, isLeader: member.status()?.leads === true };
  }
}
