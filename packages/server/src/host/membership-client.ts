import { PolderError } from '@polder/core/internal';
import { checkArgument, fields, WAIT_OPTIONS, WELL_FORMED_STRING } from '../base/arguments.ts';
import { type Clock } from '../base/clock.ts';
import { withTimeoutMs } from '../base/duration.ts';
import { abortError, NotLeaderError, OperationError } from '../base/errors.ts';
import type { MemberAddresses } from '../base/member-addresses.ts';
import { withDeadline } from '../base/waiting.ts';
import type { CallOptions } from './calls.ts';
import type { ClusterMembers } from './membership/cluster-members.ts';
import type { MembershipService } from './membership/membership-service.ts';
import type { MemberChangeById, MembershipRequest } from './membership/request.ts';
import { ADDRESS_VALIDATORS } from './options.ts';

/** A member in the configuration. */
export interface MemberView extends MemberAddresses {
  /** False for a learner, which receives all data but does not vote. */
  readonly votes: boolean;
}

/** Identifies a joining process by its peer address, or by its name on a `LocalNetwork`. */
export type Joiner = { readonly peerHost?: string; readonly peerPort: number } | { readonly name: string };

interface MembershipHost {
  readonly options: { readonly clock: Clock };
  readonly membershipService: MembershipService;
  readonly clusterMembers: ClusterMembers;
  status(): { readonly configuration: { readonly nextMember: number } };
  leader(): MemberAddresses | null;
  readonly requests: { waitUntil(condition: () => boolean, options: CallOptions): Promise<void> };
}

const JOINER_VALIDATOR = fields(ADDRESS_VALIDATORS);
const OPTIONS_VALIDATOR = fields<CallOptions>(WAIT_OPTIONS);
const DEFAULT_TIMEOUT_MS = 10_000;
/** How long this member waits for a requested change to appear in its own configuration. */
const PROPAGATION_TIMEOUT_MS = 2_000;
const LOCAL_HOST = '127.0.0.1';
const UNKNOWN_OUTCOME_CODES: readonly string[] = ['Unknown', 'Timeout'];

/**
 * Lists and changes the members. Any member accepts changes; followers forward them to the leader. A failed change
 * throws an OperationError with one of these codes:
 * - Outcome `notApplied`: `MemberNotFound`, `InvalidChange`, `NotEnoughStarted`, `NotReachable`, `NotJoining`,
 * `LearnerBehind`, `ChangeUnderWay`, `NoLeader`, `NotLeader`, `Stopped` or `Aborted`.
 * - Outcome `unknown`: `Unknown`, or `Timeout` (after ten seconds by default).
 */
export class MembershipClient {
  readonly #host: MembershipHost;

  constructor(host: MembershipHost) {
    this.#host = host;
  }

  /** Returns this member's view of the membership. */
  list(): readonly MemberView[] {
    return this.#host.clusterMembers.members.map(toMemberView);
  }

  /** The lowest id that a new member may have. */
  get nextMember(): number {
    return this.#host.status().configuration.nextMember;
  }

  /** Adds a process that was started with `join: true`, as a learner. */
  async add(joiner: Joiner, options?: CallOptions): Promise<MemberView> {
    checkArgument(JOINER_VALIDATOR, joiner, 'joiner');
    // If the caller passes both a name and a port, the port takes precedence.
    const { name = '', peerHost = LOCAL_HOST, peerPort } = joiner as Partial<MemberAddresses>;
    const address = peerPort === undefined ? { host: name, port: 0 } : { host: peerHost, port: peerPort };
    const id = await this.#perform({ type: 'add', ...address }, options);
    await this.#waitUntilVisible(() => this.#host.clusterMembers.byId(id) !== undefined);
    const found = this.#host.clusterMembers.byId(id);
    return found === undefined ? { id, name: `member ${id}`, votes: false } : toMemberView(found);
  }

  /** Promotes a learner to voter as soon as it has caught up. */
  async promote(name: string, options?: CallOptions): Promise<void> {
    await this.#applyChanges([this.#resolveChange('promote', name)], options);
  }

  /** Demotes a voter to learner. */
  async demote(name: string, options?: CallOptions): Promise<void> {
    await this.#applyChanges([this.#resolveChange('demote', name)], options);
  }

  /** Removes a member, which then stops with code `Removed`. */
  async remove(name: string, options?: CallOptions): Promise<void> {
    await this.#applyChanges([this.#resolveChange('remove', name)], options);
  }

  /**
   * Promotes the learner and removes the old member. With registers these are two steps, so a failed call may have made
   * the promotion. Repeat the call to finish.
   */
  async replace(oldMember: string, learner: string, options?: CallOptions): Promise<void> {
    await this.#applyChanges(
      [this.#resolveChange('promote', learner), this.#resolveChange('remove', oldMember)],
      options,
    );
  }

  #resolveChange(type: MemberChangeById['type'], name: string): MemberChangeById {
    checkArgument(
      WELL_FORMED_STRING,
      name,
      'the name of a member',
      "membership.remove('c'), or membership.replace('c', 'd')",
    );
    const member = this.#host.clusterMembers.members.find((each) => each.name === name);
    if (member !== undefined) return { type, member: member.id };
    const names = this.#host.clusterMembers.members.map((each) => each.name).join(', ');
    const hint =
      names === ''
        ? 'This member is waiting to be added, so it has no member list yet. Use another member.'
        : `The members are ${names}.`;
    throw new OperationError('MemberNotFound', 'notApplied', `There is no member ${name}. ${hint}`);
  }

  async #applyChanges(changes: readonly MemberChangeById[], options?: CallOptions): Promise<void> {
    await this.#perform({ type: 'change', changes, waits: true }, options);
    const { clusterMembers } = this.#host;
    await this.#waitUntilVisible(() =>
      changes.every(({ type, member }) => {
        const found = clusterMembers.byId(member);
        return type === 'remove' ? found === undefined : found?.votes === (type === 'promote');
      }),
    );
  }

  /**
   * Waits until this member's own list shows the change, because the caller may read the list next. The change is already
   * committed, so a timeout here is not an error.
   */
  async #waitUntilVisible(isVisible: () => boolean): Promise<void> {
    await this.#host.requests.waitUntil(isVisible, { timeoutMs: PROPAGATION_TIMEOUT_MS }).catch(() => undefined);
  }

  async #perform(request: MembershipRequest, options: CallOptions = {}): Promise<number> {
    checkArgument(OPTIONS_VALIDATOR, options, 'options');
    options = withTimeoutMs(options);
    const { signal, timeoutMs = DEFAULT_TIMEOUT_MS } = options;
    try {
      return await withDeadline(this.#host.options.clock, { signal, timeoutMs }, (deadline) =>
        this.#host.membershipService.perform(request, deadline),
      );
    } catch (error) {
      if (!(error instanceof PolderError)) throw error;
      if (signal?.aborted === true && error.code === 'Aborted') throw abortError(signal, false);
      if (signal?.aborted === true && error.code === 'Timeout') throw abortError(signal, true);
      if (error.code === 'NotLeader') throw new NotLeaderError(this.#host.leader());
      const outcome = UNKNOWN_OUTCOME_CODES.includes(error.code) ? 'unknown' : 'notApplied';
      const limit = error.code === 'Timeout' ? ` The timeout was ${timeoutMs} ms.` : '';
      throw new OperationError(error.code, outcome, error.message + limit, { cause: error });
    }
  }
}

export function toMemberView(member: ClusterMembers['members'][number]): MemberView {
  const { id, name, votes, peerHost, peerPort, clientHost, clientPort } = member;
  const peerAddress = peerPort === 0 ? {} : { peerHost, peerPort };
  const clientAddress = clientPort === 0 ? {} : { clientHost, clientPort };
  return { id, name, votes, ...peerAddress, ...clientAddress };
}
