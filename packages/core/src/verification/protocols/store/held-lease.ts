/** Checks lease liveness: a lease that its holder keeps renewing survives as long as a majority is healthy. */
import { type FieldSerializer, SerializableState, varint } from '../../../consensus/codecs.ts';
import { votingSets } from '../../../consensus/configuration.ts';
import type { Configuration } from '../../../consensus/replica.ts';
import type { Driver } from '../../../driver/driver.ts';
import { encodeKvRequest } from '../../../kv/codec.ts';
import type { Lessor } from '../../../kv/lease/lessor.ts';
import type { KvRequest, KvResult } from '../../../kv/request.ts';
import { FAULTS, type Fault, isRepair } from '../../simulation/faults/fault.ts';
import { jsonMap, jsonSet } from '../../simulation/json-codecs.ts';
import type { RunContext } from '../../simulation/protocol.ts';
import { getHost } from './identities.ts';
import type { StoreOutcome } from './types.ts';

/** The ID of the lease that is renewed throughout a run. No workload uses this ID. */
export const HELD_LEASE_ID = 7n;
const TTL_SECONDS = 1;
const RENEW_EVERY_US = 200_000;
/** An expiry is a violation only if a majority has been healthy for at least this long. */
const MIN_HEALTHY_US = TTL_SECONDS * 1_000_000 + RENEW_EVERY_US;
/** Member ID for faults that affect all members. */
const ALL_MEMBERS = 0;

type DriverApi = Pick<Driver<unknown, KvResult, KvRequest, KvResult>, 'read' | 'propose' | 'status'>;

/**
 * Simulates the client that holds the lease, within one incarnation of a member. It sends renewals only while this
 * member is the leader, because real followers forward renewals to the leader.
 */
export class LeaseHolder extends SerializableState {
  readonly #lessor: Lessor;
  #nextRenewalUs = 0;
  /** The driver's IDs of the renewals in flight. */
  #pendingRenewals = new Set<number>();

  constructor(lessor: Lessor) {
    super();
    this.#lessor = lessor;
  }

  /** Called before each tick of the driver. */
  beforeTick(nowUs: number, driver: DriverApi): void {
    if (nowUs < this.#nextRenewalUs) return;
    this.#nextRenewalUs = nowUs + RENEW_EVERY_US;
    if (driver.status().role === 'leader')
      this.#pendingRenewals.add(driver.read({ type: 'leaseGet', id: HELD_LEASE_ID }));
  }

  /** Called with the outcome of every read. Renews the lease, or grants it if it does not exist. */
  onRead(nowUs: number, id: number, outcome: StoreOutcome, driver: DriverApi): void {
    if (!this.#pendingRenewals.delete(id) || outcome.type !== 'answer') return;
    if (outcome.answer.type === 'ok') this.#lessor.renew(nowUs, HELD_LEASE_ID);
    else driver.propose(encodeKvRequest({ type: 'leaseGrant', id: HELD_LEASE_ID, ttlSeconds: TTL_SECONDS }));
  }

  serializeFields(field: FieldSerializer): void {
    this.#nextRenewalUs = field(varint, this.#nextRenewalUs);
    this.#pendingRenewals = field(jsonSet(), this.#pendingRenewals);
  }
}

/** Checks each expiry of the held lease against the preceding faults. When in doubt, a member counts as unhealthy. */
export class LeaseLivenessChecker extends SerializableState {
  readonly #context: RunContext;
  /**
   * Each member's ongoing faults. A fault is stored as the type of repair that ends it, or as `never` if the damage is
   * permanent.
   */
  #ongoingFaults = new Map<number, readonly string[]>();
  /** For each member, the last time that a fault began or ended. */
  #lastFaultUs = new Map<number, number>();
  /** The log index of the newest grant whose expiry was checked, so that each expiry is checked only once. */
  #lastCheckedGrantIndex = 0;

  constructor(context: RunContext) {
    super();
    this.#context = context;
  }

  onFault(fault: Fault): void {
    if (fault.type === 'clock' || (fault.type === 'control' && fault.command.type !== 'changeMembership')) return;
    if (fault.type === 'heal' && fault.all === true) {
      for (const member of this.#ongoingFaults.keys()) this.#endFaults(member, (repairType) => repairType !== 'never');
      return;
    }
    const member = 'member' in fault && fault.type !== 'control' ? fault.member : ALL_MEMBERS;
    if (isRepair(fault)) return this.#endFaults(member, (repairType) => repairType === fault.type);
    const { costs, until } = FAULTS[fault.type];
    const repairType = costs === 'damage' ? 'never' : until;
    if (repairType !== undefined)
      this.#ongoingFaults.set(member, [...(this.#ongoingFaults.get(member) ?? []), repairType]);
    this.#lastFaultUs.set(member, this.#context.nowUs());
  }

  /** Called while a member still suffers from a fault that has ended. */
  onUnhealthy(member: number): void {
    this.#lastFaultUs.set(member, this.#context.nowUs());
  }

  /** Called for every entry that any member applies. */
  onApplied(result: KvResult, configuration: Configuration): void {
    if (result.type === 'error' || result.response.type !== 'leaseRevoke') return;
    const { id, grantedAt } = result.response.lease;
    if (id !== HELD_LEASE_ID || grantedAt <= this.#lastCheckedGrantIndex) return;
    this.#lastCheckedGrantIndex = grantedAt;
    const isHealthy = (voter: number): boolean =>
      configuration.members.some((each) => each.id === voter && this.#isHealthy(getHost(each)));
    const hasMajority = (voters: readonly number[]): boolean => voters.filter(isHealthy).length * 2 > voters.length;
    if (!this.#isHealthy(ALL_MEMBERS) || !votingSets(configuration).every(hasMajority)) return;
    this.#context.violated(
      'Lease Liveness',
      'a lease expired although its holder kept renewing it at a healthy majority',
    );
  }

  serializeFields(field: FieldSerializer): void {
    this.#ongoingFaults = field(jsonMap(), this.#ongoingFaults);
    this.#lastFaultUs = field(jsonMap(), this.#lastFaultUs);
    this.#lastCheckedGrantIndex = field(varint, this.#lastCheckedGrantIndex);
  }

  #endFaults(member: number, isOver: (repairType: string) => boolean): void {
    const ongoing = this.#ongoingFaults.get(member) ?? [];
    if (!ongoing.some(isOver)) return;
    this.#ongoingFaults.set(
      member,
      ongoing.filter((repairType) => !isOver(repairType)),
    );
    this.#lastFaultUs.set(member, this.#context.nowUs());
  }

  #isHealthy(member: number): boolean {
    const healthyForUs = this.#context.nowUs() - (this.#lastFaultUs.get(member) ?? Number.NEGATIVE_INFINITY);
    return (this.#ongoingFaults.get(member) ?? []).length === 0 && healthyForUs >= MIN_HEALTHY_US;
  }
}
