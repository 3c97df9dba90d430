import { unreachable } from '../base/assert.ts';
import { bool, type FieldSerializer, SerializableState, sortedMap, sortedSet, varint } from './codecs.ts';
import { countRequiredBindings } from './registration-quorum.ts';
import type { WriteSequenceNumber } from './replica.ts';
import type { ReplicaContext } from './replica-context.ts';

export type RegistrationMessage =
  /** Asks the receiver to bind the sender's member ID to the random id of the sender's data directory. */
  | { readonly type: 'register' }
  /**
   * The two replies to `register`. `directory` echoes the requester's data directory id, so that a wiped member can
   * ignore late replies meant for its old directory.
   */
  | { readonly type: 'registered'; readonly directory: number }
  | { readonly type: 'refused'; readonly directory: number };

export interface RegistrationOptions {
  /** The random id of this member's data directory. */
  readonly directoryId: number;
  /**
   * Returns the other initial members, if this member is an initial member. Each of them must use the data directory
   * bound to its ID. Members added later need no binding, because the configuration records their directory ids.
   */
  readonly initialPeers: () => readonly number[];
  /** Whether this member is connected to the peer. */
  readonly isConnectedTo: (peer: number) => boolean;
  readonly onRejected: () => void;
  readonly onRegistered: () => void;
}

/** Once a member has enough acks, it waits this many election timeouts for unreachable peers. */
const GRACE_ELECTION_TIMEOUTS = 3;

/**
 * Binds each of the cluster's initial members to its data directory. A member may vote only once enough *other* members
 * have durably recorded that binding. So a member whose disk was wiped cannot vote again under its old ID (zoo rule
 * R26). To register again, it would need an ack from a peer that bound its old directory. Such a peer rejects the new
 * directory, unless the peer was wiped too.
 *
 * Even with enough acks, a member waits for the remaining peers to reply, because one of them may already belong to a
 * cluster (`cluster-identity.ts`).
 */
export class Registration<Message extends { readonly type: string }> extends SerializableState {
  readonly #context: ReplicaContext<RegistrationMessage>;
  readonly #options: RegistrationOptions;
  isRegistered = false;
  /** Maps each peer's member ID to the id of its bound data directory. */
  #bindings = new Map<number, number>();
  /** The peers that have bound this member's directory. */
  #ackedPeers = new Set<number>();
  /** The time at which `requiredAcks` was reached, or 0 until then. */
  #quorumReachedUs = 0;
  /** Write sequence number of the `registered` record. 0 before it is written. */
  #registeredWriteSeq: WriteSequenceNumber = 0;
  /** Write sequence number of the last binding. Replies wait until it is durable. */
  #bindingWriteSeq: WriteSequenceNumber = 0;

  constructor(context: ReplicaContext<RegistrationMessage>, options: RegistrationOptions) {
    super();
    this.#context = context;
    this.#options = options;
  }

  recover(bindings: ReadonlyMap<number, number>, registered: boolean): void {
    this.#bindings = new Map(bindings);
    this.isRegistered = registered;
  }

  /** The number of other members that must bind this directory. */
  get requiredAcks(): number {
    return countRequiredBindings(this.#options.initialPeers().length);
  }

  /**
   * Whether the peer may use this directory, as far as this member knows. An initial member's directory must be bound
   * first, because that member may have been wiped.
   */
  acceptsDirectory(peer: number, directoryId: number): boolean {
    return !this.#options.initialPeers().includes(peer) || this.#bindings.get(peer) === directoryId;
  }

  /**
   * Sends `register` to the peers that have not replied yet. A member sends nothing else until enough peers have
   * replied.
   */
  sendRegisterRequests(): void {
    for (const peer of this.#pendingPeers()) this.#context.send(peer, { type: 'register' });
    this.#maybePersistRegistered();
  }

  #pendingPeers(): readonly number[] {
    return this.#options.initialPeers().filter((peer) => !this.#ackedPeers.has(peer));
  }

  #maybePersistRegistered(): void {
    if (this.isRegistered || this.#registeredWriteSeq !== 0 || this.#ackedPeers.size < this.requiredAcks) return;
    const { nowUs, timing } = this.#context;
    if (this.#quorumReachedUs === 0) this.#quorumReachedUs = nowUs;
    const isInGracePeriod = nowUs < this.#quorumReachedUs + GRACE_ELECTION_TIMEOUTS * timing.electionTimeoutUs;
    if (this.#pendingPeers().some((peer) => isInGracePeriod || this.#options.isConnectedTo(peer))) return;
    this.#registeredWriteSeq = this.#context.persist({ type: 'registered' });
  }

  /** Whether some peer has not answered yet, or this member has not recorded its own registration. */
  get isInProgress(): boolean {
    return !this.isRegistered || this.#pendingPeers().length > 0;
  }

  /**
   * Consumes registration messages. Passes any other message through if this member is registered and accepts the
   * sender's directory. Returns null for a consumed or dropped message.
   */
  handleOrFilter(from: number, directory: number, message: Message | RegistrationMessage): Message | null {
    const isInitialPeer = this.#options.initialPeers().includes(from);
    const boundDirectoryId = isInitialPeer ? this.#bindings.get(from) : undefined;
    if (boundDirectoryId !== undefined && boundDirectoryId !== directory) {
      // An initial member that lost its disk may try to rejoin under its old ID without registering.
      if (message.type !== 'refused') this.#context.send(from, { type: 'refused', directory });
      return null;
    }
    if (!isRegistration(message)) return this.isRegistered && this.acceptsDirectory(from, directory) ? message : null;
    switch (message.type) {
      case 'register':
        // Members that were added later need no binding, because the configuration records their directories.
        if (!isInitialPeer) return null;
        if (boundDirectoryId === undefined) {
          this.#bind(from, directory);
          // Resend this member's own request: the peer has just started, so it missed the earlier requests.
          if (!this.#ackedPeers.has(from)) this.#context.send(from, { type: 'register' });
        }
        this.#context.send(from, { type: 'registered', directory }, this.#bindingWriteSeq);
        return null;
      case 'registered':
        if (message.directory !== this.#options.directoryId) return null;
        this.#ackedPeers.add(from);
        this.#maybePersistRegistered();
        return null;
      case 'refused':
        if (message.directory === this.#options.directoryId) this.#options.onRejected();
        return null;
      default:
        return unreachable(message);
    }
  }

  #bind(member: number, directory: number): void {
    this.#bindings.set(member, directory);
    this.#bindingWriteSeq = this.#context.persist({ type: 'directory', member, directory });
  }

  onPersisted(durableWriteSeq: WriteSequenceNumber): void {
    if (this.isRegistered || this.#registeredWriteSeq === 0 || durableWriteSeq < this.#registeredWriteSeq) return;
    this.isRegistered = true;
    this.#options.onRegistered();
  }

  /** Saves or restores this object's state: `field` serializes or deserializes each field. */
  serializeFields(field: FieldSerializer): void {
    this.isRegistered = field(bool, this.isRegistered);
    this.#registeredWriteSeq = field(varint, this.#registeredWriteSeq);
    this.#bindingWriteSeq = field(varint, this.#bindingWriteSeq);
    this.#quorumReachedUs = field(varint, this.#quorumReachedUs);
    this.#bindings = field(sortedMap(varint), this.#bindings);
    this.#ackedPeers = field(sortedSet, this.#ackedPeers);
  }
}

function isRegistration(message: { readonly type: string }): message is RegistrationMessage {
  return message.type === 'register' || message.type === 'registered' || message.type === 'refused';
}
