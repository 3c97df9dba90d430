/**
 * All channels that are multiplexed over a peer connection. The numbers are part of the wire format. Members ignore
 * frames on a channel that they do not know.
 */
export const CHANNELS = {
  replica: 0,
  registers: 1,
  /** Vector clocks for the event log. */
  clocks: 2,
  leases: 3,
  /** Membership requests that are relayed to the leader. */
  relay: 4,
  /**
   * Greetings, which host/membership/admission.ts writes. A hello says whether one follows it immediately. A greeting also
   * answers a process that asks who is here.
   */
  greetings: 5,
  alarms: 6,
  /** Comparisons of the members' states: by the store, or by a replicated state machine. A member runs only one of them. */
  hashes: 7,
  /** The store's question whether authentication is off. */
  authState: 8,
  /** Calls and the write lock of a replicated SQLite. Its members used 8 under version 0 of their rules. */
  sqlite: 9,

  // The transport reserves the numbers from here on for itself.
  /** Keep-alives on an idle connection. */
  keepAlive: 0xfd,
  /** The accepting side's rejection of a handshake. */
  rejection: 0xfe,
  /** The first frame of a handshake. */
  hello: 0xff,
} as const;
