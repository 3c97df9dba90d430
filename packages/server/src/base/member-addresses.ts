/** Name, id and addresses of a member. */
export interface MemberAddresses {
  readonly name: string;
  /** The member's id, starting at 1. It must be the same in the options of all members. */
  readonly id: number;
  /** Default: 127.0.0.1. */
  readonly peerHost?: string;
  /** Port for peer connections. Not needed in a single-member cluster or on a `LocalNetwork`. */
  readonly peerPort?: number;
  /** Default: 127.0.0.1. */
  readonly clientHost?: string;
  /** Port for etcd's API and HTTP, or 0 for any free port. Default: the member serves no clients. */
  readonly clientPort?: number;
}
