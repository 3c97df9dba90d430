/**
 * All channels that are multiplexed over a peer connection. The numbers are part of the wire format. Members ignore
 * frames on a channel that they do not know.
 */
export const CHANNELS = {
  /** Messages of the consensus protocol. */
  replica: 0,
  /** Replication of the registers (the leaderless keyspace). */
  registers: 1,
  /** Vector clocks for the event log. */
  clocks: 2,
  leases: 3,
  /** Membership requests that are relayed to the leader. */
  relay: 4,
  /**
   * Greetings: the cluster identity and state that peers exchange after connecting (host/membership/admission.ts). The
   * handshake's hello frame says whether a greeting follows immediately. When a peer probes a member's address, that
   * member identifies itself with a greeting too.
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
  /** Replicated SQLite's forwarded calls and write lock. Version 0 of its state machine uses channel 8 instead. */
  sqlite: 9,
  /** Pings, and the trials of a slow leader's successor (host/slow-members). */
  delays: 10,
  /** Requests to drain the registers before a removal, and their replies (registers/drain.ts). */
  drain: 11,
  /** The leases' remaining times, from a former leader (store/lease/hand-over.ts). */
  leaseTimes: 12,

  // The remaining numbers are reserved for the transport.
  /** Requests for receipts, and the receipts, by which a sender paces itself (transport/pacer.ts). */
  receipt: 0xf9,
  /** Filler before a hello, which only a link that carries full-size packets delivers. */
  padding: 0xfa,
  /** The first frame on a connection to a relay (transport/tunnels). */
  tunnel: 0xfb,
  /** The first frame of a handshake through a tunnel. */
  relayedHello: 0xfc,
  /** Keep-alives on an idle connection. One with a payload is also a route request. */
  keepAlive: 0xfd,
  /** The accepting side's rejection of a handshake. */
  rejection: 0xfe,
  /** The first frame of a handshake. */
  hello: 0xff,
} as const;
