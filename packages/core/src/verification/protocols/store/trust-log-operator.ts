import { LOG_DAMAGE, STATE_DAMAGE } from '../../../base/damage-codes.ts';
import { PolderError } from '../../../base/error.ts';
import { type FieldSerializer, SerializableState, sortedSet } from '../../../consensus/codecs.ts';
import { mayVote } from '../../../consensus/configuration.ts';
import type { Configuration } from '../../../consensus/replica.ts';
import type { Fault } from '../../simulation/faults/fault.ts';

/**
 * Decides when a simulated operator overrides a suspect log (consensus/suspect-log.ts). It does so only while a voter
 * is lost for good, so a cluster whose voters all return must recover by itself. Unlike a real operator, it knows which
 * logs were merely torn, so the safety invariants apply without exception.
 */
export class TrustLogOperator extends SerializableState {
  #lostMembers = new Set<number>();
  #membersWithLostWrites = new Set<number>();

  onFault(member: number, { type }: Fault): void {
    if (type === 'wipe') this.#lostMembers.add(member);
    if (type === 'truncate') this.#membersWithLostWrites.add(member);
  }

  onStopped(member: number, error: Error): void {
    if (error instanceof PolderError && [...LOG_DAMAGE, ...STATE_DAMAGE].includes(error.code))
      this.#lostMembers.add(member);
  }

  shouldOverride(member: number, configuration: Configuration): boolean {
    return !this.#membersWithLostWrites.has(member) && [...this.#lostMembers].some((id) => mayVote(configuration, id));
  }

  serializeFields(field: FieldSerializer): void {
    this.#lostMembers = field(sortedSet, this.#lostMembers);
    this.#membersWithLostWrites = field(sortedSet, this.#membersWithLostWrites);
  }
}
