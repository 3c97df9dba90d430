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
   * Greetings: the cluster identity and state that peers exchange after connecting (host/membership/admission.ts). The
   * handshake's hello frame says whether a greeting follows immediately. A member also sends a greeting to identify
   * itself when its address is probed.
   */
  greetings: 5,
  alarms: 6,
  /**
   * State hashes, for detecting divergence. The KV store and custom state machines can share this channel, because a
   * member never runs both.
   */
  hashes: 7,
  /** Queries and replies about whether authentication is disabled (api/auth/start-guard.ts). */
  authState: 8,
  /** Forwarded calls and the write lock of replicated SQLite. State-machine version 0 used channel 8 for these. */
  sqlite: 9,

  // The remaining numbers are reserved for the transport.
  /** Keep-alives on an idle connection. */
  keepAlive: 0xfd,
  /** The accepting side's rejection of a handshake. */
  rejection: 0xfe,
  /** The first frame of a handshake. */
  hello: 0xff,
} as const;
