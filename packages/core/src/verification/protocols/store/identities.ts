/**
 * Maps members to simulated hosts. A host keeps its address, but its member ID can change: a member with damaged files
 * replaces itself by rejoining under a new ID (consensus/raft/SPEC.md, "Replacement").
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
   * The stage of replacement. A `founder` is an initial member, configured on the command line. An `applicant` is
   * waiting for a new member ID. A `newcomer` has rejoined under a new member ID.
   */
  readonly role: 'founder' | 'applicant' | 'newcomer';
}

/** Placeholder ID for the data directory that a host is about to create. */
const PENDING_DIRECTORY_ID = 0;

export class Identities extends SerializableState {
  #identityByHost = new Map<number, Identity>();
  /**
   * Maps each data directory's ID to the last member ID that used it. After a replacement, this identifies the sender
   * of frames still in flight.
   */
  #memberByDirectory = new Map<number, number>();
  /**
   * Each host's latest unread replacement notice. With a notice, a leader tells a host which member the committed
   * configuration lists at that host's address.
   */
  #notices = new Map<number, ReplacementNotice>();

  /** Returns the identity of a host that is starting. `directory` is the ID of its data directory. */
  onStart(host: number, directory: number): Identity {
    const previous = this.#identityByHost.get(host);
    if (previous?.directory === PENDING_DIRECTORY_ID) this.#identityByHost.set(host, { ...previous, directory });
    else if (previous?.directory !== directory)
      this.#identityByHost.set(host, { directory, member: host, role: 'founder' });
    const identity = this.get(host);
    this.#memberByDirectory.set(directory, identity.member);
    return identity;
  }

  get(host: number): Identity {
    return this.#identityByHost.get(host) ?? { directory: PENDING_DIRECTORY_ID, member: host, role: 'founder' };
  }

  /** Returns the host on which a member currently runs, or 0. */
  findHost(member: number): number {
    for (const [host, identity] of this.#identityByHost)
      if (identity.member === member && identity.role !== 'applicant') return host;
    return 0;
  }

  /** Returns the ID of the member that last used this data directory. */
  findSender(directoryId: number): number | undefined {
    return this.#memberByDirectory.get(directoryId);
  }

  /**
   * Called when the host has moved its damaged files aside. The host will create a new data directory and request a new
   * member ID.
   */
  onFilesQuarantined(host: number): void {
    this.#identityByHost.set(host, { ...this.get(host), directory: PENDING_DIRECTORY_ID, role: 'applicant' });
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

/** Returns the host on which a member runs. It equals an initial member's ID. Later members store it in `context`. */
export function getHost({ id, context }: ConfiguredMember): number {
  return withReplacementStage(context, null)[0] ?? id;
}
