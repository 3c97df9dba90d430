/** Opens byte streams through other members, and relays theirs (README.md, step 2). */
import type { Socket } from 'node:net';
import { HANDSHAKE_TIMEOUT_MS } from '../connection.ts';
import type { Peer } from '../peer.ts';
import { type PeerSockets, PLAIN_TCP } from '../peer-sockets.ts';
import { decodeTunnelRequest, encodeTunnelRequest } from './wire.ts';

/** The hub of nine members that reach nobody else relays 56 streams. */
const MAX_STREAMS = 96;
/** Keeps one member from taking all streams. */
const MAX_STREAMS_PER_MEMBER = 32;
/** A tunnel carries a keep-alive every second, so one that is idle for this long has lost an end. */
const IDLE_TIMEOUT_MS = 30_000;
/** A relay's response once the rest of the path is open. The requester sends nothing until then. */
const READY = Uint8Array.of(1);

export interface RelayOptions {
  readonly cluster: string;
  readonly member: number;
  readonly sockets: PeerSockets;
  readonly findConfiguredPeer: (id: number) => Peer | undefined;
}

export class Relay {
  readonly #options: RelayOptions;
  /** The connection of each relayed stream, with the member that requested it. */
  readonly #inbound = new Map<Socket, number>();
  /** The connections that this member opened, for itself or as a relay, with the member that each leads to. */
  readonly #outbound = new Map<Socket, number>();

  constructor(options: RelayOptions) {
    this.#options = options;
  }

  /**
   * Opens a stream along `path`, to the peer port of its last member. Returns null without a direct connection to its
   * first member. A stream that cannot be completed closes without calling `onReady`.
   */
  open([next = 0, ...rest]: readonly number[], onReady: (stream: Socket) => void): Socket | null {
    const { cluster, member, sockets, findConfiguredPeer } = this.#options;
    const { directAddress: address, directIp: ip } = findConfiguredPeer(next) ?? {};
    if (address === undefined) return null;
    // The last hop is plain TCP, because it carries the TLS session of the tunnel's two ends.
    const isLastHop = rest.length === 0;
    const socket = (isLastHop ? PLAIN_TCP : sockets).connect({ ...address, ip });
    this.#outbound.set(socket, next);
    socket.once('close', () => this.#outbound.delete(socket));
    socket.setNoDelay(true).on('error', () => {});
    if (!isLastHop) socket.write(encodeTunnelRequest({ cluster, from: member, path: rest }));
    socket.once(isLastHop ? 'connect' : 'data', () => onReady(socket));
    return socket;
  }

  /** Takes over a connection whose first frame is a tunnel request. Returns false if the request is refused (T4, T5). */
  serve(inbound: Socket, payload: Uint8Array): boolean {
    const { cluster, sockets, findConfiguredPeer } = this.#options;
    const request = decodeTunnelRequest(payload);
    if (request?.cluster !== cluster || request.path.includes(request.from)) return false;
    const requester = findConfiguredPeer(request.from);
    if (requester?.isLinkBroken !== false || !this.#hasRoomFor(requester.id)) return false;
    if (!requester.hosts.some((host) => sockets.isCertifiedFor(inbound, host))) return false;
    const timer = setTimeout(() => inbound.destroy(), HANDSHAKE_TIMEOUT_MS);
    const onward = this.open(request.path, (stream) => {
      clearTimeout(timer);
      inbound.setTimeout(IDLE_TIMEOUT_MS, () => inbound.destroy());
      inbound.write(READY);
      inbound.pipe(stream).pipe(inbound);
    });
    this.#inbound.set(inbound, requester.id);
    inbound.once('close', () => {
      clearTimeout(timer);
      this.#inbound.delete(inbound);
      onward?.destroy();
    });
    // Passing on the end of the stream keeps the hint that a leader's process has died.
    onward?.once('close', () => inbound.destroySoon());
    return onward !== null;
  }

  /** Destroys the streams that use the link to this peer, or all streams. */
  close(peer?: number): void {
    for (const [socket, id] of [...this.#inbound, ...this.#outbound]) if (id === (peer ?? id)) socket.destroy();
  }

  #hasRoomFor(requester: number): boolean {
    const ownCount = [...this.#inbound.values()].filter((id) => id === requester).length;
    return this.#inbound.size < MAX_STREAMS && ownCount < MAX_STREAMS_PER_MEMBER;
  }
}
