/** The parts of tunnels that a transport has once, and their reports to the operator. README.md has the design. */
import type { AwakeClock } from '../../base/awake-clock.ts';
import { KEEP_ALIVE_INTERVAL_MS } from '../keep-alive.ts';
import type { TransportLogger } from '../logger.ts';
import type { Peer, PeerOptions } from '../peer.ts';
import type { PeerSockets } from '../peer-sockets.ts';
import { Relay } from './relay.ts';
import { RouteDiscovery } from './route-discovery.ts';

export interface TunnelSettings {
  readonly electionTimeoutMs: number;
  readonly nameOf: (member: number) => string;
}

interface TransportContext {
  readonly cluster: string;
  readonly member: number;
  readonly peers: ReadonlyMap<number, Peer>;
  readonly sockets: PeerSockets;
  readonly logger: TransportLogger;
  readonly clock: AwakeClock;
  readonly random: () => number;
  readonly keepAliveMs: number | undefined;
}

export class Tunnels {
  readonly discovery: RouteDiscovery;
  readonly relay: Relay;
  readonly #periodMs: number;
  readonly #nameOf: TunnelSettings['nameOf'];
  readonly #logger: TransportLogger;

  constructor({ electionTimeoutMs, nameOf }: TunnelSettings, context: TransportContext) {
    const { cluster, member, peers, sockets, logger, random, keepAliveMs = KEEP_ALIVE_INTERVAL_MS } = context;
    this.#periodMs = Math.max(electionTimeoutMs, keepAliveMs);
    this.#nameOf = nameOf;
    this.#logger = logger;
    const getConfiguredPeers = (): Peer[] => [...peers.values()].filter(({ isConfigured }) => isConfigured);
    const findConfiguredPeer = (id: number): Peer | undefined => getConfiguredPeers().find((peer) => peer.id === id);
    this.discovery = new RouteDiscovery({
      member,
      periodMs: this.#periodMs,
      getConfiguredPeers,
      findConfiguredPeer,
      random,
      clock: context.clock,
    });
    this.relay = new Relay({ cluster, member, sockets, findConfiguredPeer });
  }

  optionsFor(peer: number): PeerOptions['tunnel'] {
    return {
      periodMs: this.#periodMs,
      openStream: (relays, onReady) => this.relay.open([...relays, peer], onReady),
      onRouteChange: (relays) => this.#report(this.#nameOf(peer), relays?.map(this.#nameOf) ?? null),
    };
  }

  /** Both lines are warnings, so that a log which shows the fault also shows its end. */
  #report(peer: string, relays: readonly string[] | null): void {
    if (relays === null)
      return this.#logger.warn({ code: 'LinkBack', about: peer }, `the direct link to ${peer} is back`);
    this.#logger.warn(
      { code: 'LinkBroken', about: peer, relays },
      `the direct link to ${peer} is broken; messages are relayed through ${relays.join(' and ')}. Check the network between the two members`,
    );
  }
}
