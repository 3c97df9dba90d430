import { connect } from 'node:net';
import { Histogram, ROUND_TRIP_BUCKETS } from './histogram.ts';

/** Probe interval, the same as etcd's. */
export const PEER_PROBE_INTERVAL_MS = 4_000;
const TIMEOUT_MS = 3_000;

export interface ProbedPeer {
  readonly id: number;
  readonly host: string;
  readonly port: number;
}

/**
 * Measures round-trip times to peers with a TCP handshake. The time includes the network and the peer's kernel, but not
 * the peer's process. No sample is recorded for a peer that does not respond.
 */
export class PeerProbe {
  readonly #getPeers: () => readonly ProbedPeer[];
  #roundTripHistograms = new Map<number, Histogram>();
  readonly #nowUs: () => number;
  #isStopped = false;

  constructor(getPeers: () => readonly ProbedPeer[], nowUs: () => number) {
    this.#nowUs = nowUs;
    this.#getPeers = getPeers;
  }

  /** Histograms of round-trip times, by peer id. */
  get roundTripHistograms(): readonly (readonly [number, Histogram])[] {
    return [...this.#roundTripHistograms];
  }

  /** Measures the round trip to each peer once. */
  probe(): void {
    if (this.#isStopped) return;
    const histograms = new Map<number, Histogram>();
    for (const peer of this.#getPeers()) {
      const histogram = this.#roundTripHistograms.get(peer.id) ?? new Histogram(ROUND_TRIP_BUCKETS);
      histograms.set(peer.id, histogram);
      this.#measure(peer, histogram);
    }
    this.#roundTripHistograms = histograms;
  }

  stop(): void {
    this.#isStopped = true;
  }

  #measure({ host, port }: ProbedPeer, histogram: Histogram): void {
    const startUs = this.#nowUs();
    const socket = connect({ host, port });
    socket.unref();
    socket.setTimeout(TIMEOUT_MS, () => socket.destroy());
    socket.on('error', () => socket.destroy());
    socket.once('connect', () => {
      histogram.observe((this.#nowUs() - startUs) / 1e6);
      socket.destroy();
    });
  }
}
