/** Counters of the transport. Every rejected connection and every dropped frame is counted in one of them. */
export interface TransportCounters {
  framesSent: number;
  framesReceived: number;
  bytesSent: number;
  bytesReceived: number;
  /** Frames dropped because the peer was not connected. */
  droppedDisconnected: number;
  /** Frames dropped because the peer reads too slowly. */
  droppedQueueFull: number;
  /** Frames dropped by a fault that `setLink` injected. */
  droppedByFault: number;
  connectionsMade: number;
  connectionsLost: number;
  connectionsFailed: number;
  /** Connections closed because the peer does not speak Polder's protocol. */
  garbage: number;
  /** Connections closed because a frame exceeded the size limit. */
  oversize: number;
  /** Connections closed because a frame failed its checksum. */
  checksum: number;
  handshakeTimeouts: number;
  /** Connections dropped because too many handshakes were already pending. */
  tooManyStrangers: number;
  /**
   * This counter and the next three are named after rejection codes. They count handshakes that this member rejected.
   */
  WrongCluster: number;
  WrongMember: number;
  /** Two processes with different data directories claimed the same member ID. */
  DirectoryMismatch: number;
  VersionMismatch: number;
  /** Connections that the other side rejected. */
  refusedByPeer: number;
}

/** Traffic with one peer. */
export interface PeerTraffic {
  readonly peer: number;
  /** Whether both directions work, as far as this side knows. */
  readonly reachable: boolean;
  /** The members through which frames travel to a reachable peer. Empty if they travel directly. */
  readonly relays: readonly number[];
  readonly bytesSent: number;
  readonly bytesReceived: number;
  /** Frames dropped because the peer was disconnected or too slow. */
  readonly sendFailures: number;
}

export function newCounters(): TransportCounters {
  return {
    framesSent: 0,
    framesReceived: 0,
    bytesSent: 0,
    bytesReceived: 0,
    droppedDisconnected: 0,
    droppedQueueFull: 0,
    droppedByFault: 0,
    connectionsMade: 0,
    connectionsLost: 0,
    connectionsFailed: 0,
    garbage: 0,
    oversize: 0,
    checksum: 0,
    handshakeTimeouts: 0,
    tooManyStrangers: 0,
    WrongCluster: 0,
    WrongMember: 0,
    DirectoryMismatch: 0,
    VersionMismatch: 0,
    refusedByPeer: 0,
  };
}
