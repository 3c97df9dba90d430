import type { ClusterIdentity, NotAMemberMessage } from './cluster-identity.ts';
import type { Registration, RegistrationMessage } from './registration.ts';
import type { ReplicaEvent } from './replica.ts';
import type { ReplicaContext } from './replica-context.ts';
import { stopAsRemovedEffect } from './stopped-members.ts';

/**
 * The membership status of a message's sender, as this member sees it.
 */
export type SenderStatus =
  | 'accepted'
  /** A committed configuration has removed the sender. */
  | 'removed'
  /** The sender's member ID is bound to another data directory. */
  | 'replaced'
  /** The sender's member ID is reserved, and no process has claimed it yet. */
  | 'unclaimed';

/** The replies to a sender that is not admitted. */
type RejectionMessage = RegistrationMessage | NotAMemberMessage | { readonly type: 'removed' };

export interface AdmissionOptions<Message extends { readonly type: string }> {
  readonly context: ReplicaContext<RejectionMessage>;
  readonly clusterIdentity: ClusterIdentity;
  readonly registration: Registration<Message>;
  readonly classifySender: (from: number, directoryId: number) => SenderStatus;
  readonly getLeader: () => number;
  /** The message types that only leaders send. */
  readonly leaderOnlyTypes: readonly Message['type'][];
  /**
   * The message types that only voters send. They are admitted even if the sender's ID still looks unclaimed here. In
   * that case the log entry that claims the ID is in flight, perhaps in this very message.
   */
  readonly voterOnlyTypes: readonly Message['type'][];
  /** The type of the leadership transfer message. */
  readonly transferType: Message['type'];
}

type ReceiveEvent<Message> = Extract<ReplicaEvent<Message>, { type: 'receive' }>;

/** Admits only messages from members of this cluster, and tells other senders why they are rejected. */
export class Admission<Message extends { readonly type: string }> {
  readonly #options: AdmissionOptions<Message>;

  constructor(options: AdmissionOptions<Message>) {
    this.#options = options;
  }

  /** Returns the message if the replica must handle it, otherwise null. */
  admit({
    from,
    directory: directoryId,
    cluster: clusterId,
    message,
  }: ReceiveEvent<Message | RejectionMessage>): Message | null {
    const {
      context,
      clusterIdentity,
      registration,
      classifySender,
      getLeader,
      leaderOnlyTypes,
      voterOnlyTypes,
      transferType,
    } = this.#options;
    if (isNotAMember(message)) {
      clusterIdentity.onNotAMember(from, message, clusterId);
      return null;
    }
    const isFromLeader = leaderOnlyTypes.includes(message.type) || message.type === 'removed';
    const status = clusterIdentity.acceptsMessage(from, clusterId, isFromLeader)
      ? classifySender(from, directoryId)
      : null;
    if (status !== null && message.type === 'removed') {
      if (status === 'accepted' && registration.acceptsDirectory(from, directoryId))
        context.emit(stopAsRemovedEffect(context.member));
      return null;
    }
    // A leader that removes itself then transfers leadership. Its transfer request may arrive after the removal has
    // committed, and must still be admitted.
    const isFinalTransfer = message.type === transferType && from === getLeader();
    if (status === null || (status === 'unclaimed' && !voterOnlyTypes.includes(message.type)))
      clusterIdentity.reject(from, directoryId, clusterId);
    else if (status === 'removed' && !isFinalTransfer) context.send(from, { type: 'removed' });
    else if (status === 'replaced') context.send(from, { type: 'refused', directory: directoryId });
    else return registration.handleOrFilter(from, directoryId, message as Message | RegistrationMessage);
    return null;
  }
}

function isNotAMember(message: { readonly type: string }): message is NotAMemberMessage {
  return message.type === 'stranger';
}
