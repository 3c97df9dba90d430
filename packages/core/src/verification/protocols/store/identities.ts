/**
 * Maps members to simulated hosts. A host keeps its address, but a member that replaces itself gets a new ID
 * (consensus/raft/SPEC.md, "Replacement").
 */
import { type Archive, Archived } from '../../../consensus/codecs.ts';
import { type ReplacementNotice, withReplacementStage } from '../../../consensus/replacement.ts';
import type { ConfiguredMember } from '../../../consensus/replica.ts';
import { jsonMap } from '../../simulation/json-codecs.ts';

/** What a host's data directory records about its member. */
export interface Identity {
  readonly directory: number;
  /** The member's ID. An applicant still has its former ID, but does not use it. */
  readonly member: number;
  /** `founder`: configured by the command line. `applicant`: waits for a new ID. `newcomer`: has received one. */
  readonly role: 'founder' | 'applicant' | 'newcomer';
}

/** Placeholder for the directory that a host is about to create. */
const NEXT_DIRECTORY = 0;

export class Identities extends Archived {
  #byHost = new Map<number, Identity>();
  /** The member ID under which each directory last ran, for frames that outlive their sender. */
  #byDirectory = new Map<number, number>();
  /** Each host's latest unread replacement notice, from any leader. */
  #notices = new Map<number, ReplacementNotice>();

  /** Returns the identity with which a host starts on this directory. */
  onStart(host: number, directory: number): Identity {
    const known = this.#byHost.get(host);
    if (known?.directory === NEXT_DIRECTORY) this.#byHost.set(host, { ...known, directory });
    else if (known?.directory !== directory) this.#byHost.set(host, { directory, member: host, role: 'founder' });
    const identity = this.of(host);
    this.#byDirectory.set(directory, identity.member);
    return identity;
  }

  of(host: number): Identity {
    return this.#byHost.get(host) ?? { directory: NEXT_DIRECTORY, member: host, role: 'founder' };
  }

  /** Returns the host on which a member currently runs, or 0. */
  hostOf(member: number): number {
    for (const [host, identity] of this.#byHost)
      if (identity.member === member && identity.role !== 'applicant') return host;
    return 0;
  }

  senderOf(directory: number): number | undefined {
    return this.#byDirectory.get(directory);
  }

  /** The host has set its files aside, and will apply for a new ID with its next directory. */
  onSetAside(host: number): void {
    this.#byHost.set(host, { ...this.of(host), directory: NEXT_DIRECTORY, role: 'applicant' });
  }

  onAdmitted(host: number, member: number): void {
    this.#byHost.set(host, { ...this.of(host), member, role: 'newcomer' });
  }

  /** Notices bypass the simulated network, so even a leader that is cut off delivers them. */
  post(host: number, notice: ReplacementNotice): void {
    this.#notices.set(host, notice);
  }

  takeNotice(host: number): ReplacementNotice | undefined {
    const notice = this.#notices.get(host);
    this.#notices.delete(host);
    return notice;
  }

  archive(field: Archive): void {
    this.#byHost = field(jsonMap(), this.#byHost);
    this.#byDirectory = field(jsonMap(), this.#byDirectory);
    this.#notices = field(jsonMap(), this.#notices);
  }
}

/** Returns a member's address. An added member stores it in its context. */
export function addressOf({ id, context }: ConfiguredMember): number {
  return withReplacementStage(context, null)[0] ?? id;
}
