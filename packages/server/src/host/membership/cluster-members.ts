import { hashTo64Bits } from '@polder/client/internal/grpc/etcd-ids';
import { shellQuote } from '@polder/client/internal/membership';
import { type Configuration, type ConfiguredMember, defined, isUnclaimed, PolderError } from '@polder/core/internal';
import { OperationError } from '../../base/errors.ts';
import type { Identity } from '../../storage/disk/identity.ts';
import type { Hello } from '../../transport/handshake.ts';
import { decodeMemberContext, encodeMemberContext, type MemberContext } from '../../transport/member-context.ts';
import type { PeerAddress } from '../../transport/peer-transport.ts';
import type { ResolvedOptions } from '../options.ts';

export interface MemberWithId extends MemberContext {
  readonly id: number;
}

/** A member as etcd's API reports it. `number` is the small internal id, starting at 1; `id` is etcd's 64-bit id. */
export interface StoreMember {
  readonly number: number;
  readonly id: bigint;
  readonly name: string;
  readonly peerUrls: readonly string[];
  readonly clientUrls: readonly string[];
  readonly isLearner: boolean;
}

export interface ClusterMember extends MemberWithId {
  /** Id of the member's data directory. */
  readonly directory: number;
  /** False for a learner. During joint consensus, this describes the new configuration. */
  readonly votes: boolean;
  /** Whether the member is removed when the current change completes. */
  readonly leaves: boolean;
}

/** Where a member serves clients. */
export interface ClientAddress {
  readonly host: string;
  readonly port: number;
}

/** Listen addresses that mean "all interfaces". Clients cannot connect to them. */
const WILDCARD_HOSTS: readonly string[] = ['0.0.0.0', '::', ''];

const NOT_ADDED_MESSAGE =
  'This member waits to be added to a cluster, so nothing was read or changed. Add it with "polder member add", or ask another member.';

/** Scheme of a URL as etcd uses it. */
export type Scheme = 'http' | 'https';

export interface ClusterMembersOptions {
  readonly cluster: string;
  readonly member: number;
  /** Id of this member's data directory. */
  readonly directory?: number;
  /** Whether this member was started with `join`, to be added to a running cluster. Default: false. */
  readonly joins?: boolean;
  /** This member's URL schemes. They are the same for every member, because either all members use TLS or none does. */
  readonly schemes: { readonly clients: Scheme; readonly peers: Scheme };
  /** The members from this process's options, used until a configuration is known. */
  readonly listedMembers: readonly MemberWithId[];
  /** Whether the membership is fixed. All client addresses then come from the options. Default: false. */
  readonly isFixed?: boolean;
  /**
   * Called once with this member's id, as soon as the member belongs to a cluster. From then on, its data is bound to
   * that id.
   */
  readonly onIdAssigned?: (id: number) => void;
  /** Called with the addresses of the other members. */
  readonly onPeers: (peers: readonly PeerAddress[]) => void;
}

/**
 * The members and their addresses, according to the newest configuration. For this member, the actual client address
 * overrides the configured one.
 */
export class ClusterMembers {
  readonly #options: ClusterMembersOptions;
  /** The ephemeral client port that the system assigned, or null if the options set the port. */
  #clientPort: number | null = null;
  #configuration: Configuration | null = null;
  #members: readonly ClusterMember[] = [];
  #storeMembers: readonly StoreMember[] = [];
  #isIdRecorded = false;
  /**
   * Whether this member joins an existing cluster. If so, the log that it replays may contain a predecessor with the
   * same name and address.
   */
  #isJoiner: boolean;
  /** Instructions for adding this member. Set once the member discovers that the cluster already exists without it. */
  #joinInstructions: string | null = null;

  constructor(options: ClusterMembersOptions) {
    this.#options = options;
    this.#isJoiner = options.joins ?? false;
  }

  get isFixed(): boolean {
    return this.#options.isFixed ?? false;
  }

  get members(): readonly ClusterMember[] {
    return this.#members;
  }

  /** The members as etcd's clients see them. */
  get storeMembers(): readonly StoreMember[] {
    return this.#storeMembers;
  }

  byId(id: number): ClusterMember | undefined {
    return this.#members.find((member) => member.id === id);
  }

  /** Returns a name for log messages. A removed member has only an id. */
  nameOf(id: number): string {
    const member = this.byId(id);
    // A member that has not started yet has no name.
    return member === undefined || member.name === '' ? (this.findInOptions(id)?.name ?? `member ${id}`) : member.name;
  }

  /** Whether this member is waiting to be added to a running cluster. */
  get isWaitingToJoin(): boolean {
    return this.#configuration === null ? this.#options.joins === true : this.#members.length === 0;
  }

  /**
   * Whether this member may be added. That stays true once it sees itself in a configuration, because a new leader may
   * undo the entry. The leader tells by the member's id and cluster whether it is still free.
   */
  get isJoiner(): boolean {
    return this.#isJoiner || this.isWaitingToJoin;
  }

  /** The handshake data that a `LocalNetwork` shows to other members. `joins` is evaluated on each access. */
  get handshake(): Pick<Hello, 'member' | 'about' | 'joins'> {
    const { member, listedMembers } = this.#options;
    const isJoiner = (): boolean => this.isJoiner;
    return {
      member,
      about: defined(
        listedMembers.find(({ id }) => id === member),
        'the list includes this member',
      ),
      get joins() {
        return isJoiner();
      },
    };
  }

  /** Why this member is not part of the cluster yet, or null. */
  get whyWaiting(): string | null {
    return this.isWaitingToJoin ? (this.#joinInstructions ?? NOT_ADDED_MESSAGE) : null;
  }

  /** Replaces the message of a no-leader error if the real cause is that this member has not been added yet. */
  explainError(error: OperationError): OperationError {
    const isUnanswered = ['NoLeader', 'Timeout', 'Unknown'].includes(error.code) && error.outcome === 'notApplied';
    const reason = isUnanswered ? this.whyWaiting : null;
    return reason === null ? error : new OperationError(error.code, error.outcome, reason);
  }

  /** Applies `explainError` if a read fails. This includes the read that a new member issues before a write. */
  withExplainedFailure<Value>(outcome: Promise<Value>): Promise<Value> {
    if (!this.isWaitingToJoin) return outcome;
    return outcome.catch((error: unknown) => {
      throw error instanceof OperationError ? this.explainError(error) : error;
    });
  }

  /** Sets the error message that callers get while this member waits to be added. */
  setJoinInstructions(instructions: string): void {
    this.#joinInstructions = instructions;
  }

  /**
   * Returns a message that explains why this member is waiting and how to add it. `reporter` is the peer that reported
   * the existing cluster. `nextId` is the lowest free member id, or 0 if unknown.
   */
  buildJoinInstructions(reporter: number, nextId: number): string {
    this.#joinInstructions = this.#formatJoinInstructions(reporter, nextId);
    return this.#joinInstructions;
  }

  #formatJoinInstructions(reporter: number, nextId: number): string {
    const { listedMembers, member } = this.#options;
    const reportingMember = listedMembers.find(({ id }) => id === reporter);
    const [name, reporterName] = [this.nameOf(member), reportingMember?.name ?? 'another listed member'];
    const problem = `${name} will not bootstrap a cluster, because ${reporterName} already belongs to one. It waits to be added.`;
    const alternative =
      'To bootstrap a new cluster instead, start all its members with a different cluster name and empty data directories.';
    if (nextId > member) {
      const remedy = `Member id ${member} was used before: restart with an empty directory, the join option and id ${nextId}.`;
      return `${problem} ${remedy} ${alternative}`;
    }
    // Member ids are assigned in ascending order.
    const membersToAdd = listedMembers.filter(({ id }) => id >= (nextId || member) && id <= member);
    const commands = listedMembers.some(({ clientPort }) => clientPort !== 0)
      ? membersToAdd.map((each) => this.#formatAddCommand(each, reportingMember)).join(' && ')
      : membersToAdd.map((each) => formatAddCalls(each, reportingMember?.name ?? 'member')).join(' ');
    return `${problem} Run: ${commands} (${alternative})`;
  }

  #formatAddCommand({ name, peerHost, peerPort }: MemberWithId, existingMember: MemberWithId | undefined): string {
    const endpoint =
      existingMember === undefined ? 'HOST:PORT' : hostAndPort(existingMember.clientHost, existingMember.clientPort);
    const url = `${this.#options.schemes.peers}://${hostAndPort(peerHost, peerPort)}`;
    return `polder member add ${shellQuote(name)} --endpoints ${shellQuote(endpoint)} --peer-url ${shellQuote(url)}`;
  }

  /**
   * Updates the members after each tick, and returns whether the configuration changed (by object identity).
   * `isFromLog` is true if the configuration comes from the cluster's log rather than from the startup options. Throws
   * `OtherNumber` if the log gives this member a different id; the next start then uses that id.
   */
  observe(configuration: Configuration, isFromLog = false): boolean {
    const isChanged = this.#applyConfiguration(configuration);
    this.#isJoiner ||= this.isWaitingToJoin;
    if (isFromLog && !this.#isIdRecorded) this.#recordMemberId();
    return isChanged;
  }

  #recordMemberId(): void {
    this.#isIdRecorded = true;
    const { member, directory, onIdAssigned } = this.#options;
    const self = this.findInOptions(member);
    // The configuration has the directory ids of added members. Initial members are known only by name and address.
    const isSelf = (each: ClusterMember): boolean =>
      each.directory === 0
        ? !this.#isJoiner && each.name === self?.name && this.#hasOwnAddress(each)
        : each.directory === directory;
    const actualId = this.#members.find(isSelf)?.id ?? member;
    onIdAssigned?.(actualId);
    if (actualId === member) return;
    const problem = `${self?.name} is member ${actualId} of its cluster, but the member list assigns it id ${member}`;
    throw new PolderError('OtherNumber', `${problem}. Nothing is lost. Restart it, and it will use the right id.`);
  }

  #hasOwnAddress({ peerHost, peerPort }: MemberWithId): boolean {
    const self = this.findInOptions(this.#options.member);
    return peerPort !== 0 && peerPort === self?.peerPort && peerHost === self.peerHost;
  }

  #applyConfiguration(configuration: Configuration): boolean {
    if (configuration === this.#configuration) return false;
    this.#configuration = configuration;
    this.#rebuildMembers(configuration);
    this.#options.onPeers(this.peers());
    return true;
  }

  /** Must be called once this member listens for clients at a port that the system has chosen. */
  setClientPort(port: number): void {
    this.#clientPort = port;
    if (this.#configuration !== null) this.#rebuildMembers(this.#configuration);
  }

  /**
   * Returns this member's actual client address if the configuration advertises a different one, and null otherwise.
   */
  findChangedClientAddress(): ClientAddress | null {
    const actualAddress = this.#clientAddress(this.#options.member);
    const configuredMember = this.#configuration?.members.find(({ id }) => id === this.#options.member);
    if (actualAddress === null || configuredMember === undefined) return null;
    const { clientHost, clientPort } = this.#decodeContext(configuredMember.id, configuredMember.context);
    return clientHost === actualAddress.host && clientPort === actualAddress.port ? null : actualAddress;
  }

  /**
   * Compares this member's peer address in its options (`actual`) with the one in the cluster's configuration
   * (`configured`, null if there is none). Returns both if they differ, and null otherwise.
   */
  findChangedPeerAddress(): { readonly actual: ClientAddress; readonly configured: ClientAddress | null } | null {
    const { peerHost: host = '', peerPort: port = 0 } = this.findInOptions(this.#options.member) ?? {};
    const configuredMember = this.byId(this.#options.member);
    if (port === 0 || WILDCARD_HOSTS.includes(host) || configuredMember === undefined) return null;
    if (configuredMember.peerHost === host && configuredMember.peerPort === port) return null;
    return {
      actual: { host, port },
      configured:
        configuredMember.peerPort === 0 ? null : { host: configuredMember.peerHost, port: configuredMember.peerPort },
    };
  }

  /** Returns a member's client address from the options, or null if they give no usable one. */
  #clientAddress(id: number): ClientAddress | null {
    const { clientHost: host = '', clientPort: port = 0 } = this.findInOptions(id) ?? {};
    return port === 0 || WILDCARD_HOSTS.includes(host) ? null : { host, port };
  }

  #rebuildMembers(configuration: Configuration): void {
    this.#members = configuration.members.map((member) => this.#toClusterMember(member));
    this.#storeMembers = this.#members.map((member) => toStoreMember(this.#options, member));
  }

  /** Returns the other members. Until a configuration is known, these are the ones from the options. */
  peers(): PeerAddress[] {
    // Exclude slots that are reserved for future members: a process becomes a peer only after it has claimed its slot.
    const members = this.#members.filter((member) => !isUnclaimed(member));
    const candidates: readonly MemberWithId[] = this.#members.length > 0 ? members : this.#options.listedMembers;
    return candidates
      .filter((member) => member.id !== this.#options.member && member.peerPort !== 0 && !this.#hasOwnAddress(member))
      .map(({ id, peerHost, peerPort }) => {
        const listedMember = this.findInOptions(id);
        const others = listedMember === undefined ? [] : [{ host: listedMember.peerHost, port: listedMember.peerPort }];
        return { id, host: peerHost, port: peerPort, others };
      });
  }

  #toClusterMember({ id, directory, context, votes, leaves }: ConfiguredMember): ClusterMember {
    const clientAddress = id === this.#options.member || this.isFixed ? this.#clientAddress(id) : null;
    const address = clientAddress === null ? {} : { clientHost: clientAddress.host, clientPort: clientAddress.port };
    return { ...this.#decodeContext(id, context), ...address, id, directory, votes, leaves };
  }

  #decodeContext(id: number, context: Uint8Array): MemberContext {
    try {
      return decodeMemberContext(context);
    } catch {
      const placeholder = { name: `member-${id}`, peerHost: '', peerPort: 0, clientHost: '', clientPort: 0 };
      return this.findInOptions(id) ?? placeholder;
    }
  }

  /**
   * Returns a member from this process's options. For this member, the client port is the one that it actually listens
   * on.
   */
  findInOptions(id: number): MemberWithId | undefined {
    const listedMember = this.#options.listedMembers.find((member) => member.id === id);
    if (listedMember === undefined || id !== this.#options.member || this.#clientPort === null) return listedMember;
    return { ...listedMember, clientPort: this.#clientPort };
  }
}

/** Formats the API calls that add a member. `variableName` names a variable that holds an existing member. */
function formatAddCalls({ name, peerHost, peerPort }: MemberWithId, variableName: string): string {
  const joiner = peerPort === 0 ? `{ name: '${name}' }` : `{ peerHost: '${peerHost}', peerPort: ${peerPort} }`;
  return `await ${variableName}.membership.add(${joiner}); await ${variableName}.membership.promote('${name}');`;
}

/**
 * Returns the options, updated with the member id stored in the data directory. The member list may give a different id
 * if an operator inserted a member and renumbered the rest. The other ids in the list are then wrong too, so the member
 * takes its peers from its log.
 */
export function withRecordedId<Options extends Pick<ResolvedOptions, 'self' | 'members' | 'logger'>>(
  options: Options,
  { number = options.self.id, replaces = false }: Pick<Identity, 'directory' | 'number' | 'replaces'>,
): Options {
  const { self, logger } = options;
  const selfWithId = { ...self, id: number };
  // A member that replaced another has a new id, while the list keeps the old one. That is expected, so do not warn.
  if (replaces) return { ...options, self: selfWithId, members: [selfWithId] };
  if (number === self.id) return options;
  const problem = `${self.name} is member ${number} of its cluster, but the member list assigns it id ${self.id}`;
  logger.warn({ code: 'OtherNumber' }, `${problem}. The list is ignored and the stored id is used. Fix the list.`);
  return { ...options, self: selfWithId, members: [selfWithId] };
}

/** Returns a function that encodes the addresses of an initial member for the first configuration. */
export function initialContextEncoder(listedMembers: readonly MemberWithId[]): (id: number) => Uint8Array {
  return (id) => {
    const member = listedMembers.find((each) => each.id === id);
    return member === undefined ? new Uint8Array(0) : encodeMemberContext(member);
  };
}

function toStoreMember({ cluster, schemes }: ClusterMembersOptions, member: ClusterMember): StoreMember {
  return {
    number: member.id,
    id: memberId64(cluster, member.id),
    name: member.name,
    peerUrls: formatUrls(schemes.peers, member.peerHost, member.peerPort),
    clientUrls: formatUrls(schemes.clients, member.clientHost, member.clientPort),
    isLearner: !member.votes,
  };
}

/** Returns no URL for port 0, which means that the member does not listen. */
function formatUrls(scheme: Scheme, host: string, port: number): string[] {
  return port === 0 ? [] : [`${scheme}://${hostAndPort(host, port)}`];
}

export function hostAndPort(host: string, port: number): string {
  return host.includes(':') ? `[${host}]:${port}` : `${host}:${port}`;
}

/** Derives etcd's 64-bit member id. It hashes the internal id rather than the name, because names can be reused. */
export function memberId64(cluster: string, id: number): bigint {
  return hashTo64Bits(`${cluster}/${id}`);
}
