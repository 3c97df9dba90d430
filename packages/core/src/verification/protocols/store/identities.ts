/**
 * Maps members to simulated hosts. A host keeps its address, but a member that replaces itself gets a new ID
 * (consensus/raft/SPEC.md, "Replacement").
 */
import { type FieldSerializer, SerializableState } from '../../../consensus/codecs.ts';
import { type ReplacementNotice, withReplacementStage } from '../../../consensus/replacement.ts';
import type { ConfiguredMember } from '../../../consensus/replica.ts';
import { jsonMap } from '../../simulation/json-codecs.ts';

/** The member identity recorded in a host's data directory. */
export interface Identity {
  /** The ID of the data directory. */
  readonly directory: number;
  /** The member's ID. An applicant (see `role`) still has its former ID, but does not use it. */
  readonly member: number;
  /**
   * A `founder` was configured on the command line. An `applicant` waits for a new ID. A `newcomer` has received a new
   * ID.
   */
  readonly role: 'founder' | 'applicant' | 'newcomer';
}

/** Placeholder ID for the data directory that a host is about to create. */
const NEXT_DIRECTORY = 0;

export class Identities extends SerializableState {
  #identityByHost = new Map<number, Identity>();
  /**
   * Maps each data directory's ID to the last member ID that used it. After a replacement, this identifies the sender
   * of frames still in flight.
   */
  #memberByDirectory = new Map<number, number>();
  /** Each host's latest unread replacement notice, from any leader. */
  #notices = new Map<number, ReplacementNotice>();

  /** Returns the identity of a host that is starting. `directory` is the ID of its data directory. */
  onStart(host: number, directory: number): Identity {
    const previous = this.#identityByHost.get(host);
    if (previous?.directory === NEXT_DIRECTORY) this.#identityByHost.set(host, { ...previous, directory });
    else if (previous?.directory !== directory)
      this.#identityByHost.set(host, { directory, member: host, role: 'founder' });
    const identity = this.get(host);
    this.#memberByDirectory.set(directory, identity.member);
    return identity;
  }

  get(host: number): Identity {
    return this.#identityByHost.get(host) ?? { directory: NEXT_DIRECTORY, member: host, role: 'founder' };
  }

  /** Returns the host on which a member currently runs, or 0. */
  findHost(member: number): number {
    for (const [host, identity] of this.#identityByHost)
      if (identity.member === member && identity.role !== 'applicant') return host;
    return 0;
  }

  findSender(directory: number): number | undefined {
    return this.#memberByDirectory.get(directory);
  }

  /**
   * Called when the host has moved its damaged files aside. The host will create a new data directory and request a new
   * member ID.
   */
  onFilesQuarantined(host: number): void {
    this.#identityByHost.set(host, { ...this.get(host), directory: NEXT_DIRECTORY, role: 'applicant' });
  }

  onAdmitted(host: number, member: number): void {
    this.#identityByHost.set(host, { ...this.get(host), member, role: 'newcomer' });
  }

  /**
   * Delivers a notice to a host. Notices bypass the simulated network, so even a leader that is cut off delivers them.
   */
  deliverNotice(host: number, notice: ReplacementNotice): void {
    this.#notices.set(host, notice);
  }

  takeNotice(host: number): ReplacementNotice | undefined {
    const notice = this.#notices.get(host);
    this.#notices.delete(host);
    return notice;
  }

  serializeFields(field: FieldSerializer): void {
    this.#identityByHost = field(jsonMap(), this.#identityByHost);
    this.#memberByDirectory = field(jsonMap(), this.#memberByDirectory);
    this.#notices = field(jsonMap(), this.#notices);
  }
}

/** Returns the host on which a member runs. For members added later, the host is stored in the `context` field. */
export function getHost({ id, context }: ConfiguredMember): number {
  return withReplacementStage(context, null)[0] ?? id;
}
