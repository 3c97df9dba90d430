/** Notices silent peers, and floods the requests by which they find a route to this member (README.md, step 1). */
import type { AwakeClock } from '../../base/awake-clock.ts';
import type { Cancel } from '../../base/clock.ts';
import type { Peer } from '../peer.ts';
import { decodeRouteRequest, encodeRouteRequest, MAX_RELAYS, type RouteRequest } from './wire.ts';

/** A keep-alive may be half a period late. */
const SILENT_AFTER_PERIODS = 1.5;
const REPEAT_PERIODS = 0.5;
const MAX_REMEMBERED_REQUESTS = 256;

export interface RouteDiscoveryOptions {
  readonly member: number;
  readonly clock: AwakeClock;
  readonly periodMs: number;
  readonly getConfiguredPeers: () => readonly Peer[];
  readonly findConfiguredPeer: (id: number) => Peer | undefined;
  readonly random: () => number;
}

export class RouteDiscovery {
  readonly #options: RouteDiscoveryOptions;
  /** For each request that was forwarded, oldest first, the length of its shortest path. */
  readonly #forwardedLengths = new Map<number, number>();
  #cancelTimer: Cancel | null = null;
  #isRunning = false;

  constructor(options: RouteDiscoveryOptions) {
    this.#options = options;
  }

  start(): void {
    this.#isRunning = true;
    this.reschedule();
  }

  stop(): void {
    this.#isRunning = false;
    this.#cancelTimer?.();
  }

  /**
   * Sets the timer to when the next peer would be silent, or its request due again. Keep-alives postpone it, so it never
   * fires in a healthy cluster.
   */
  reschedule(): void {
    this.#cancelTimer?.();
    if (!this.#isRunning) return;
    const { clock, periodMs, getConfiguredPeers } = this.#options;
    const dueTimes = getConfiguredPeers().map((peer) =>
      peer.isSilent ? peer.foundSilentAtMs + REPEAT_PERIODS * periodMs : this.#silentAtMs(peer),
    );
    if (dueTimes.length === 0) return;
    const delayMs = Math.max(0, Math.min(...dueTimes) - clock.nowMs());
    this.#cancelTimer = clock.after(Math.ceil(delayMs) + 1, () => this.#onTimer());
  }

  onKeepAlive(sender: Peer, payload: Uint8Array): void {
    if (payload.length === 0) this.reschedule();
    else this.#onRequest(sender, payload);
  }

  #onRequest(sender: Peer, payload: Uint8Array): void {
    const { member, findConfiguredPeer } = this.#options;
    const request = decodeRouteRequest(payload);
    if (request === null || !sender.isConfigured || request.path.at(-1) !== sender.id) return;
    const { id, silentPeers, path } = request;
    if (path.includes(member)) return;
    const origin = findConfiguredPeer(path[0] ?? member);
    if (origin === undefined) return;
    // Every copy offers a route of its own.
    if (silentPeers.includes(member)) origin.tunnel?.onRouteRequest(id, path.slice(1).reverse());
    if (!sender.isNeighbour || path.length > MAX_RELAYS || !this.#remember(id, path.length)) return;
    this.#send({ ...request, path: [...path, member] }, (peer) => peer.isNeighbour && !path.includes(peer.id));
  }

  #silentAtMs(peer: Peer): number {
    return peer.record.heardAtMs + SILENT_AFTER_PERIODS * this.#options.periodMs;
  }

  #onTimer(): void {
    const firedAtMs = this.#options.clock.nowMs();
    const { member, getConfiguredPeers, random } = this.#options;
    const silentPeers = getConfiguredPeers().filter((peer) => this.#silentAtMs(peer) <= firedAtMs);
    for (const peer of silentPeers) peer.foundSilentAtMs = firedAtMs;
    this.reschedule();
    if (silentPeers.length === 0) return;
    const request = {
      id: Math.floor(random() * 2 ** 32),
      silentPeers: silentPeers.map(({ id }) => id),
      path: [member],
    };
    // A silent peer may still hear this member, and then learns that its own connection may be dead.
    this.#send(request, (peer) => peer.isNeighbour || peer.isSilent);
  }

  #send(request: RouteRequest, isRecipient: (peer: Peer) => boolean): void {
    const frame = encodeRouteRequest(request);
    for (const peer of this.#options.getConfiguredPeers()) if (isRecipient(peer)) peer.writeKeepAlive(frame);
  }

  /** Returns false if the request has already come by a path that was no longer. */
  #remember(id: number, length: number): boolean {
    if (length >= (this.#forwardedLengths.get(id) ?? Infinity)) return false;
    this.#forwardedLengths.set(id, length);
    const [oldest = id] = this.#forwardedLengths.keys();
    if (this.#forwardedLengths.size > MAX_REMEMBERED_REQUESTS) this.#forwardedLengths.delete(oldest);
    return true;
  }
}
