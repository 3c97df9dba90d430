/** The network between nodes, clients and services: latency, partitions and message counts. */
import { type LinkList, Links, linksBetween } from '../chaos/links.ts';
import type { Step } from '../chaos/script.ts';
import type { SeededStream } from '../chaos/seeded-stream.ts';
import { isClient, type Message } from './protocol.ts';

export interface NetworkOptions {
  readonly journal: Journal;
  /** Returns a random delay for a message between servers (nodes or services). */
  readonly latencyMs: () => number;
  /** Runs the action after the delay. With a delay of 0 it may run immediately. */
  readonly schedule: (delayMs: number, action: () => void) => void;
}

/**
 * Delivers messages between nodes, clients and services. Client messages have no latency, because latency would hide
 * anomalies. As in Maelstrom, a message is dropped if its link is cut when the message is due to arrive.
 */
export class Network {
  readonly links = new Links();
  readonly #options: NetworkOptions;
  readonly #receivers = new Map<string, (message: Message) => void>();
  #isClosed = false;

  constructor(options: NetworkOptions) {
    this.#options = options;
  }

  attach(id: string, receive: (message: Message) => void): void {
    this.#receivers.set(id, receive);
  }

  detach(id: string): void {
    this.#receivers.delete(id);
  }

  has(id: string): boolean {
    return this.#receivers.has(id);
  }

  /** Stops all deliveries. */
  close(): void {
    this.#isClosed = true;
  }

  /** `sender` is the node that sends the message. It differs from `src` if the node forwards a client's message. */
  send(message: Message, sender: string = message.src): void {
    if (this.#isClosed) return;
    this.#options.journal.recordSent(message, sender);
    const delayMs = involvesClient(sender, message.dest) ? 0 : this.#options.latencyMs();
    if (delayMs <= 0) this.#deliver(message, sender);
    else this.#options.schedule(delayMs, () => this.#deliver(message, sender));
  }

  #deliver(message: Message, sender: string): void {
    if (this.#isClosed) return;
    if (this.links.isCut(sender, message.dest)) {
      this.#options.journal.recordLost(message);
      return;
    }
    // The client may have timed out and detached, in which case the late response is dropped.
    const receive = this.#receivers.get(message.dest);
    if (receive === undefined) return;
    this.#options.journal.recordReceived(message, sender);
    receive(message);
  }
}

// ── counting messages ────────────────────────────────────────────────────────────────────────────────────────────

export interface MessageCounts {
  readonly sent: number;
  readonly received: number;
}

/** `clients` counts the messages that clients send or receive. `servers` counts all other messages. */
export interface JournalCounts {
  readonly all: MessageCounts;
  readonly clients: MessageCounts;
  readonly servers: MessageCounts;
  readonly lostToPartitions: number;
}

export type JournalEvent = 'send' | 'receive' | 'lose';

/** Counts all messages, and passes each event to `onEvent`. */
export class Journal {
  readonly #onEvent: (event: JournalEvent, message: Message) => void;
  readonly #clients = { sent: 0, received: 0 };
  readonly #servers = { sent: 0, received: 0 };
  #lostCount = 0;

  constructor(onEvent: (event: JournalEvent, message: Message) => void = () => undefined) {
    this.#onEvent = onEvent;
  }

  /** `sender` has the same meaning as in `Network.send`. */
  recordSent(message: Message, sender: string): void {
    this.#countersFor(message, sender).sent++;
    this.#onEvent('send', message);
  }

  recordReceived(message: Message, sender: string): void {
    this.#countersFor(message, sender).received++;
    this.#onEvent('receive', message);
  }

  recordLost(message: Message): void {
    this.#lostCount++;
    this.#onEvent('lose', message);
  }

  counts(): JournalCounts {
    const [clients, servers] = [{ ...this.#clients }, { ...this.#servers }];
    const all = { sent: clients.sent + servers.sent, received: clients.received + servers.received };
    return { all, clients, servers, lostToPartitions: this.#lostCount };
  }

  #countersFor({ dest }: Message, sender: string): { sent: number; received: number } {
    return involvesClient(sender, dest) ? this.#clients : this.#servers;
  }
}

export function involvesClient(sender: string, dest: string): boolean {
  return isClient(sender) || isClient(dest);
}

// ── latency ──────────────────────────────────────────────────────────────────────────────────────────────────────

export const LATENCY_DISTRIBUTIONS = ['constant', 'uniform', 'exponential'] as const;
export type LatencyDistribution = (typeof LATENCY_DISTRIBUTIONS)[number];

export interface Latency {
  readonly distribution: LatencyDistribution;
  readonly meanMs: number;
}

/** Samples a delay in milliseconds: constant, uniform in [0, 2 × mean), or exponential. */
export function sampleLatencyMs({ distribution, meanMs }: Latency, stream: SeededStream): number {
  switch (distribution) {
    case 'constant':
      return meanMs;
    case 'uniform':
      return 2 * meanMs * stream.nextFloat();
    case 'exponential':
      return -meanMs * Math.log(1 - stream.nextFloat());
  }
}

// ── partitions ───────────────────────────────────────────────────────────────────────────────────────────────────

/** A partition between nodes. Clients and services still reach all nodes. */
export interface Partition {
  readonly description: string;
  readonly links: LinkList<string>;
}

/**
 * Arranges the nodes in a circle, and connects each node only to its nearest neighbours. Every node then sees a
 * different majority (Jepsen's "majorities ring").
 */
export function ringPartition(ring: readonly string[]): Partition {
  const majority = Math.floor(ring.length / 2) + 1;
  const maxDistance = Math.ceil((majority - 1) / 2);
  const isFar = (distance: number): boolean => Math.min(distance, ring.length - distance) > maxDistance;
  return {
    description: `majorities on the ring ${ring.join(',')}`,
    links: ring.flatMap((from, i) => ring.filter((_, j) => isFar(Math.abs(i - j))).map((to) => [from, to] as const)),
  };
}

/**
 * Picks a random partition: one isolated node, two halves, or overlapping majorities (`ringPartition`). Needs at least
 * two nodes.
 */
export function randomPartition(nodes: readonly string[], stream: SeededStream): Partition {
  const shuffledNodes = stream.shuffle(nodes);
  const kind = stream.nextInt(nodes.length >= 4 ? 3 : 2);
  if (kind === 2) return ringPartition(shuffledNodes);
  const size = kind === 0 ? 1 : Math.floor(shuffledNodes.length / 2);
  const [smaller, larger] = [shuffledNodes.slice(0, size), shuffledNodes.slice(size)];
  return { description: `${smaller.join(',')} | ${larger.join(',')}`, links: linksBetween(smaller, larger) };
}

/**
 * Alternately partitions and heals the network, forever. A fault of null means "heal". `intervalMs` is the mean time
 * between two steps.
 */
export function* nemesis(
  nodes: readonly string[],
  intervalMs: number,
  stream: SeededStream,
): Iterable<Step<Partition | null>> {
  for (;;) {
    const delayMs = 2 * intervalMs * stream.nextFloat();
    const partition = randomPartition(nodes, stream);
    yield { description: `partition: ${partition.description}`, delayMs, getFaults: () => [partition] };
    yield { description: 'healed', delayMs: 2 * intervalMs * stream.nextFloat(), getFaults: () => [null] };
  }
}
