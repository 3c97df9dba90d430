import { isIP } from 'node:net';
import type { Host } from '../../runtime/host.ts';
import { Connection, type ConnectionAddress, type Transport } from './connection.ts';
import { systemError } from './error.ts';
import { type Endpoint, getMemberAddress, type HostNames, isLoopback, NO_PORT } from './host-names.ts';
import { decodeSegment, encodeSegment, getFrameLabel, type Segment } from './segment.ts';

export const LOOPBACK_LATENCY_US = 10;
/** The lowest port assigned to servers that request port 0. Ephemeral client ports are below it. */
const FIRST_DYNAMIC_PORT = 49_152;
const FIRST_EPHEMERAL_PORT = 32_768;

const SEGMENT_DEFAULTS = { sequence: 0, cumulativeAck: 0, windowEdge: 0, payload: new Uint8Array() };

/** A socket's binding to an address and port. */
export interface Binding extends Endpoint {
  /** Whether other shared bindings may use the same port, as with `SO_REUSEPORT`. */
  readonly isShared?: boolean;
  /**
   * Bindings that request port 0 and have the same `portGroup` are assigned the same port. Used for `node:cluster`
   * workers.
   */
  readonly portGroup?: string | undefined;
}

export interface Listener extends Binding {
  readonly accept: (connection: Connection) => void;
}

export interface UdpBinding extends Binding {
  /** The multicast groups that the socket has joined. */
  readonly multicastGroups: ReadonlySet<string>;
  readonly receive: (bytes: Uint8Array, from: Endpoint, isMulticast: boolean) => void;
}

/** The network stack of a member's kernel: connections and ports. All processes of the member share it. */
export class Network {
  readonly hostNames: HostNames;
  /** This member's address, as seen by other members. */
  readonly address: string;
  /** Whether a process has created an HTTP/2 client or server. */
  hasHttp2 = false;
  /** Whether stories omit the gRPC call to a quiet host that is being made. */
  isHiddenCall: (path: string) => boolean = () => false;
  #host: Pick<Host, 'member' | 'members' | 'draw' | 'nowUs' | 'send' | 'setTimer'>;
  readonly #transport: Transport;
  readonly #connections = new Map<number, Connection>();
  /** Passively opened connections, by peer and the peer's connection ID. Used to detect duplicate SYNs. */
  readonly #inboundConnections = new Map<string, { readonly connection: Connection; readonly target: Endpoint }>();
  readonly #listeners = new Set<Listener>();
  readonly #udpBindings = new Set<UdpBinding>();

  constructor(host: Host, names: HostNames, onResponse: Transport['onResponse'] = () => {}) {
    this.hostNames = names;
    this.address = getMemberAddress(host.member);
    this.#host = host;
    this.#transport = {
      send: (peer, segment) => this.#send(peer, segment),
      nowUs: () => this.#host.nowUs(),
      setTimer: (afterUs, callback) => this.#host.setTimer(afterUs, callback),
      onResponse,
      onClosed: (connection) => {
        const key = toConnectionKey(connection.peer, connection.peerId);
        this.#connections.delete(connection.id);
        if (this.#inboundConnections.get(key)?.connection === connection) this.#inboundConnections.delete(key);
      },
    };
  }

  /** Returns the addresses of a host, as `getaddrinfo` does. `family` is 4, 6, or 0 for any. */
  lookup(host: string, family = 0): string[] {
    if (isIP(host) !== 0) return [host];
    if (/^localhost\.?$/i.test(host)) return [family === 6 ? '::1' : '127.0.0.1'];
    return family === 6 ? [] : this.hostNames.findMembers(host).map(getMemberAddress);
  }

  /** Whether a server of this member accepts connections to this address. */
  isListening(target: Endpoint): boolean {
    return [...this.#listeners].some((listener) => matchesBinding(target, listener));
  }

  /** Returns the TCP ports on which servers of this member listen, in ascending order. */
  listeningPorts(): number[] {
    const ports = new Set([...this.#listeners].map(({ port }) => port));
    return [...ports].filter((port) => port !== NO_PORT).sort((a, b) => a - b);
  }

  /**
   * Registers a listener and returns it with its actual port. Port 0 selects a free port. Throws the same errors as the
   * `listen` system call.
   */
  listen(listener: Listener): Listener {
    return this.#bind('listen', this.#listeners, listener);
  }

  /** Like `listen`, for datagrams. */
  bind(receiver: UdpBinding): UdpBinding {
    return this.#bind('bind', this.#udpBindings, receiver);
  }

  unbind(binding: Listener | UdpBinding): void {
    if ('accept' in binding) this.#listeners.delete(binding);
    else this.#udpBindings.delete(binding);
  }

  /** Opens a connection. Throws the same error as the `connect` system call if no member has the address. */
  connect(destination: Endpoint, localPort = 0): Connection {
    const remote = { address: normalizeDestination(destination.address), port: destination.port };
    const isUnixSocket = remote.port === NO_PORT;
    if (isUnixSocket && !this.isListening(remote)) throw systemError('connect', 'ENOENT', remote);
    const peer = isUnixSocket ? this.#host.member : this.#findMemberByAddress(remote.address);
    if (peer === undefined) throw systemError('connect', 'ENETUNREACH', remote);
    if (!isUnixSocket && [...this.#listeners].some((listener) => listener.port === localPort)) {
      throw systemError('connect', 'EADDRINUSE', remote);
    }
    const id = this.#newId();
    const port = isUnixSocket ? NO_PORT : localPort || this.#pickEphemeralPort(id);
    const local = { address: getSourceAddress(this.#host.member, remote.address), port };
    const synPayload = Buffer.from(`....${remote.address}`);
    synPayload.writeUInt16BE(Math.max(0, remote.port));
    synPayload.writeUInt16BE(Math.max(0, port), 2);
    return this.#addConnection({ id, peer, peerId: 0, local, remote }, synPayload);
  }

  /**
   * Sends a datagram, or returns false if there is no route. A broadcast or multicast goes to all members.
   * Datagrams reuse the fields of `Segment`: `from` and `to` hold the ports, and `sequence` holds the destination's
   * IPv4 address (0 means `::1`).
   */
  sendDatagram(fromPort: number, to: Endpoint, payload: Uint8Array): boolean {
    const address = normalizeDestination(to.address);
    const member = this.#findMemberByAddress(address);
    const peers = isBroadcast(address) || isMulticast(address) ? this.#host.members : member ? [member] : [];
    const sequence = address === '::1' ? 0 : address.split('.').reduce((sum, part) => sum * 256 + Number(part), 0);
    const segment = { ...SEGMENT_DEFAULTS, kind: 'datagram', from: fromPort, to: to.port, sequence, payload } as const;
    for (const peer of peers) this.#send(peer, segment);
    return peers.length > 0;
  }

  /**
   * Closes all ports and connections, as a kernel does when its processes are killed. From now on `onFrame` responds
   * through `send`. The member has no timers any more, so lost segments are not retransmitted.
   */
  closeAfterKill(send: Host['send']): void {
    this.#host = { ...this.#host, send, setTimer: () => () => {} };
    this.#listeners.clear();
    this.#udpBindings.clear();
    for (const connection of [...this.#connections.values()]) {
      if (connection.isEstablished) connection.retransmit();
      connection.close();
    }
  }

  onFrame(from: number, frame: Uint8Array): void {
    const segment = decodeSegment(frame);
    if (segment.kind === 'datagram') return this.#onDatagram(from, segment);
    if (segment.kind === 'syn') return this.#onSyn(from, segment);
    const connection = this.#connections.get(segment.to);
    const isPeerIdValid = connection?.peerId === 0 || connection?.peerId === segment.from;
    if (connection === undefined || !isPeerIdValid) return this.#sendReset(from, segment);
    const halfOpen = connection.isEstablished
      ? undefined
      : this.#inboundConnections.get(toConnectionKey(from, segment.from));
    if (halfOpen?.connection === connection && segment.kind !== 'reset') {
      const listener = [...this.#listeners].find((each) => matchesBinding(halfOpen.target, each));
      if (listener === undefined) return connection.reset();
      // Listeners that share a port are served round-robin.
      this.#listeners.delete(listener);
      this.#listeners.add(listener);
      connection.isEstablished = true;
      listener.accept(connection);
    }
    connection.onSegment(segment);
  }

  #onSyn(from: number, segment: Segment): void {
    const synPayload = Buffer.from(segment.payload);
    const [port, peerPort] = [synPayload.readUInt16BE(0), synPayload.readUInt16BE(2) || NO_PORT];
    const target = { address: synPayload.toString('utf8', 4), port: peerPort === NO_PORT ? NO_PORT : port };
    const listener = [...this.#listeners].find((each) => matchesBinding(target, each));
    if (listener === undefined) return this.#sendReset(from, segment);
    const key = toConnectionKey(from, segment.from);
    // Ignore a duplicate SYN. A very late duplicate may get past this check and reopen a closed connection; its sender
    // then answers the SYN-ACK with an RST.
    if (this.#inboundConnections.has(key)) return;
    const local = { address: mapAddressFor(listener, target.address), port: target.port };
    const remote = { address: mapAddressFor(listener, getSourceAddress(from, target.address)), port: peerPort };
    const connection = this.#addConnection({ id: this.#newId(), peer: from, peerId: segment.from, local, remote });
    this.#inboundConnections.set(key, { connection, target });
  }

  #onDatagram(from: number, { from: fromPort, to: port, sequence, payload }: Segment): void {
    const address = sequence === 0 ? '::1' : [24, 16, 8, 0].map((shift) => (sequence >>> shift) & 255).join('.');
    const isBroadcastOrMulticast = isBroadcast(address) || isMulticast(address);
    const receivers = [...this.#udpBindings].filter(
      (each) => matchesBinding({ address, port }, each) && (!isMulticast(address) || each.multicastGroups.has(address)),
    );
    for (const receiver of isBroadcastOrMulticast ? receivers : receivers.slice(-1)) {
      receiver.receive(
        payload,
        { address: mapAddressFor(receiver, getSourceAddress(from, address)), port: fromPort },
        isMulticast(address),
      );
    }
  }

  #bind<B extends Binding>(syscall: string, bindings: Set<B>, requested: B): B {
    const { address, portGroup } = requested;
    const isLocalAddress =
      isWildcard(address) || isLoopback(address) || address === this.address || isMulticast(address);
    if (!isLocalAddress && requested.port !== NO_PORT) throw systemError(syscall, 'EADDRNOTAVAIL', requested);
    let port = requested.port || FIRST_DYNAMIC_PORT;
    const usesPort = (other: B): boolean => other.port === port;
    while (requested.port === 0 && [...bindings].some(usesPort)) port++;
    if (requested.port === 0 && portGroup !== undefined)
      port = [...bindings].find((other) => other.portGroup === portGroup)?.port ?? port;
    const possibleConflicts = [...bindings].filter(({ isShared }) => isShared !== true || requested.isShared !== true);
    const bound = { ...requested, port };
    if (possibleConflicts.some((other) => matchesBinding(bound, other) || matchesBinding(other, bound))) {
      throw systemError(syscall, 'EADDRINUSE', requested);
    }
    bindings.add(bound);
    return bound;
  }

  #sendReset(peer: number, { kind, from, to }: Segment): void {
    if (kind !== 'reset') this.#send(peer, { ...SEGMENT_DEFAULTS, kind: 'reset', from: to, to: from });
  }

  #newId(): number {
    return 1 + this.#host.draw(2 ** 30);
  }

  #pickEphemeralPort(id: number): number {
    const used = new Set([...this.#connections.values()].map(({ local }) => local.port));
    const count = FIRST_DYNAMIC_PORT - FIRST_EPHEMERAL_PORT;
    for (let attempt = 0; attempt < count; attempt++) {
      const port = FIRST_EPHEMERAL_PORT + ((id + attempt) % count);
      if (!used.has(port)) return port;
    }
    throw systemError('connect', 'EADDRNOTAVAIL');
  }

  #addConnection(address: ConnectionAddress, synPayload?: Uint8Array): Connection {
    const connection = new Connection(this.#transport, address, synPayload);
    this.#connections.set(address.id, connection);
    return connection;
  }

  #send(peer: number, segment: Segment): void {
    const frame = encodeSegment(segment);
    const { member } = this.#host;
    if (peer === member) this.#host.setTimer(LOOPBACK_LATENCY_US, () => this.onFrame(member, frame));
    else this.#host.send(peer, frame, getFrameLabel(segment.kind));
  }

  #findMemberByAddress(address: string): number | undefined {
    return isLoopback(address)
      ? this.#host.member
      : this.#host.members.find((each) => getMemberAddress(each) === address);
  }
}

export function isBroadcast(address: string): boolean {
  return address === '255.255.255.255' || address === '10.0.0.255';
}

export function isMulticast(address: string): boolean {
  return /^2(?:2[4-9]|3\d)\./.test(address);
}

function isWildcard(address: string): boolean {
  return address === '::' || address === '0.0.0.0';
}

/** Normalizes a destination address: wildcards become loopback, and IPv4-mapped addresses become IPv4. */
function normalizeDestination(address: string): string {
  if (isWildcard(address)) return address === '::' ? '::1' : '127.0.0.1';
  return address.replace(/^::ffff:(?=\d+\.)/, '');
}

/** Whether this binding receives packets that are addressed to `target`. */
function matchesBinding(target: Endpoint, { address, port }: Endpoint): boolean {
  if (port !== target.port) return false;
  return address === target.address || address === '::' || (address === '0.0.0.0' && !target.address.includes(':'));
}

/** Returns the address from which a member sends to this destination. */
function getSourceAddress(member: number, destination: string): string {
  if (!isLoopback(destination)) return getMemberAddress(member);
  return destination === '::1' ? '::1' : '127.0.0.1';
}

/** Returns the address as the binding sees it. An IPv6 socket sees IPv4 addresses in IPv4-mapped form. */
function mapAddressFor(binding: Endpoint, address: string): string {
  return binding.address === '::' && !address.includes(':') ? `::ffff:${address}` : address;
}

function toConnectionKey(peer: number, peerId: number): string {
  return `${peer} ${peerId}`;
}
