/** Name, id and addresses of a member. */
export interface MemberAddresses {
  readonly name: string;
  /** The member's id, starting at 1. It must be the same in the options of all members. */
  readonly id: number;
  /** Default: 127.0.0.1. */
  readonly peerHost?: string;
  /** Port for the other members. A single member and members on a `LocalNetwork` need none. */
  readonly peerPort?: number;
  /** Default: 127.0.0.1. */
  readonly clientHost?: string;
  /** Port for etcd's API and HTTP, or 0 for any free port. Default: the member serves no clients. */
  readonly clientPort?: number;
}
