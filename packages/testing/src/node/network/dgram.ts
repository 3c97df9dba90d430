/** `node:dgram`. Each datagram is one frame, which the network may lose, duplicate or reorder. */
import { EventEmitter } from 'node:events';
import { nodeError } from '../errors.ts';
import { NotSimulated } from '../not-simulated.ts';
import { type Context, createDispatcher, findCallback, type Handle } from './context.ts';
import { afterLookupDelay } from './dns.ts';
import { lookupError, rejectUnsupportedOptions, systemError, validatePort } from './error.ts';
import { type Endpoint, toAddressInfo } from './host-names.ts';
import { isBroadcast, isMulticast, type UdpBinding } from './network.ts';
import { matchInstancesOf } from './server.ts';

const MAX_DATAGRAM_BYTES = 65_507;

const UNSUPPORTED_OPTIONS = {
  fd: 'simulated sockets have no file descriptors',
  ipv6Only: 'members reach each other only by IPv4',
  lookup: 'datagram sockets always use the simulated DNS',
  receiveBlockList: 'the simulated network blocks no addresses',
  sendBlockList: 'the simulated network blocks no addresses',
};

interface Options {
  readonly type?: string;
  readonly reuseAddr?: boolean;
  readonly reusePort?: boolean;
  readonly recvBufferSize?: number;
  readonly sendBufferSize?: number;
  readonly signal?: AbortSignal;
}

type SendCallback = (error: Error | null, bytes?: number) => void;

class Socket extends EventEmitter {
  readonly type: string;
  readonly #context: Context;
  readonly #allowsPortReuse: boolean;
  readonly #multicastGroups = new Set<string>();
  #state: 'unbound' | 'binding' | 'bound' | 'closed' = 'unbound';
  #binding: UdpBinding | null = null;
  #remote: Endpoint | null = null;
  #mayBroadcast = false;
  #hasMulticastLoopback = true;
  #isReferenced = true;
  readonly #bufferBytes = { receive: 212_992, send: 212_992 };
  readonly #handle: Handle = {
    keepsAlive: () => this.#isReferenced,
    closeResource: () => {
      if (this.#binding !== null) this.#context.network.unbind(this.#binding);
      this.#binding = null;
    },
  };

  constructor(context: Context, typeOrOptions: string | Options, onMessage?: () => void) {
    super();
    const options =
      typeof typeOrOptions === 'object' && typeOrOptions !== null ? typeOrOptions : { type: typeOrOptions };
    rejectUnsupportedOptions('`dgram.createSocket`', options, UNSUPPORTED_OPTIONS);
    if (options.type !== 'udp4' && options.type !== 'udp6') {
      throw nodeError('ERR_SOCKET_BAD_TYPE', 'Bad socket type specified. Valid types are: udp4, udp6', TypeError);
    }
    this.type = options.type;
    this.#context = context;
    this.#allowsPortReuse = options.reuseAddr === true || options.reusePort === true;
    if (options.recvBufferSize) this.setRecvBufferSize(options.recvBufferSize);
    if (options.sendBufferSize) this.setSendBufferSize(options.sendBufferSize);
    if (onMessage !== undefined) this.on('message', onMessage);
    const abort = (): unknown => this.#state === 'closed' || this.close();
    if (options.signal?.aborted) abort();
    options.signal?.addEventListener('abort', abort, { once: true });
  }

  bind(...args: readonly unknown[]): this {
    this.#throwIfClosed();
    if (this.#state !== 'unbound') throw nodeError('ERR_SOCKET_ALREADY_BOUND', 'Socket is already bound');
    const [first, second] = args.filter((argument) => typeof argument !== 'function');
    const options = typeof first === 'object' && first !== null ? first : { port: first, address: second };
    rejectUnsupportedOptions('`bind`', options, UNSUPPORTED_OPTIONS);
    const { port, address, exclusive } = options as { port?: unknown; address?: string; exclusive?: boolean };
    const onListening = findCallback(args);
    if (onListening !== undefined) this.once('listening', onListening);
    this.#state = 'binding';
    process.nextTick(() => {
      if (this.#state !== 'binding') return;
      try {
        // `context.onListening` is set only in `node:cluster` workers, which share their ports.
        const isShared = this.#allowsPortReuse || (this.#context.onListening !== undefined && exclusive !== true);
        this.#open({ address: this.#resolve(address || '::'), port: Number(port ?? 0) }, isShared);
      } catch (error) {
        this.#state = 'unbound';
        return void this.emit('error', error);
      }
      this.emit('listening');
    });
    return this;
  }

  #open(endpoint: Endpoint, isShared: boolean): void {
    const { network, handles } = this.#context;
    const dispatch = createDispatcher(this.#context);
    const receive: UdpBinding['receive'] = (bytes, from, isGroupDatagram) => {
      const remote = this.#remote;
      if (remote !== null && (remote.port !== from.port || remote.address !== from.address)) return;
      const isFromSelf = from.address === network.address && from.port === this.#binding?.port;
      if (isGroupDatagram && isFromSelf && !this.#hasMulticastLoopback) return;
      dispatch(() => {
        this.#context.host.createCallSiteReporter()?.({
          type: 'socket',
          action: 'receive',
          peer: from.address,
          data: bytes,
        });
        this.emit('message', Buffer.from(bytes), { ...toAddressInfo(from), size: bytes.length });
      });
    };
    this.#binding = network.bind({ ...endpoint, isShared, multicastGroups: this.#multicastGroups, receive });
    this.#state = 'bound';
    handles.add(this.#handle);
  }

  #resolve(host: string): string {
    if (host === '::' && this.type === 'udp4') return '0.0.0.0';
    const [address] = this.#context.network.lookup(host, this.type === 'udp4' ? 4 : 6);
    if (address === undefined) throw lookupError(host);
    return address;
  }

  /** Runs `action` once the socket is bound. An unbound socket is first bound to a free port. */
  #whenBound(action: () => void): void {
    this.#throwIfClosed();
    if (this.#state === 'unbound') this.bind({ port: 0, exclusive: true });
    // `bind` also takes one tick, so it completes first. Skip `action` if the socket has been closed by then.
    process.nextTick(() => this.#binding !== null && action());
  }

  send(message: unknown, ...args: readonly unknown[]): void {
    const positionalArgs = args.filter((argument) => typeof argument !== 'function');
    const hasOffsetAndLength =
      this.#remote === null
        ? positionalArgs.length > 2 && positionalArgs[2] !== undefined
        : typeof positionalArgs[1] === 'number';
    const [port, host] = hasOffsetAndLength ? positionalArgs.slice(2) : positionalArgs;
    let bytes = Buffer.concat((Array.isArray(message) ? message : [message]).map(toBytes));
    if (hasOffsetAndLength)
      bytes = bytes.subarray(Number(positionalArgs[0]), Number(positionalArgs[0]) + Number(positionalArgs[1]));
    if (this.#remote !== null && hasOffsetAndLength && (port || host))
      throw nodeError('ERR_SOCKET_DGRAM_IS_CONNECTED', 'Already connected');
    const to = this.#remote ?? { port: validatePort(port, 'Port', 1), address: (host as string) || 'localhost' };
    this.#context.host.createCallSiteReporter()?.({
      type: 'socket',
      action: 'send',
      peer: `${to.address}:${to.port}`,
      data: bytes,
    });
    const onSent = findCallback<SendCallback>(args);
    this.#whenBound(() => {
      try {
        this.#transmit(bytes, { ...to, address: this.#resolve(to.address) });
        if (onSent !== undefined) process.nextTick(onSent, null, bytes.length);
      } catch (error) {
        // Without a callback, Node reports only DNS failures.
        if (onSent !== undefined) afterLookupDelay(this.#context, () => onSent(error as Error));
        else if ('hostname' in (error as Error)) afterLookupDelay(this.#context, () => this.emit('error', error));
      }
    });
  }

  #transmit(bytes: Buffer, to: Endpoint): void {
    if (bytes.length > MAX_DATAGRAM_BYTES) throw systemError('send', 'EMSGSIZE', to);
    if (isBroadcast(to.address) && !this.#mayBroadcast) throw systemError('send', 'EACCES', to);
    const isSent = this.#context.network.sendDatagram(this.#binding?.port ?? 0, to, bytes);
    if (!isSent) throw systemError('send', 'ENETUNREACH', to);
  }

  connect(port: unknown, ...args: readonly unknown[]): void {
    const to = {
      port: validatePort(port, 'Port', 1),
      address: (typeof args[0] === 'string' && args[0]) || 'localhost',
    };
    if (this.#remote !== null) throw nodeError('ERR_SOCKET_DGRAM_IS_CONNECTED', 'Already connected');
    const onConnect = findCallback<(error?: unknown) => void>(args);
    this.#whenBound(() => {
      try {
        this.#remote = { ...to, address: this.#resolve(to.address) };
      } catch (error) {
        return onConnect === undefined ? void this.emit('error', error) : onConnect(error);
      }
      this.emit('connect');
      onConnect?.();
    });
  }

  disconnect(): void {
    // Throws if the socket is not connected.
    this.remoteAddress();
    this.#remote = null;
  }

  close(onClose?: () => void): this {
    this.#throwIfClosed();
    if (typeof onClose === 'function') this.once('close', onClose);
    this.#state = 'closed';
    this.#handle.closeResource();
    this.#context.handles.delete(this.#handle);
    process.nextTick(() => this.emit('close'));
    return this;
  }

  async [Symbol.asyncDispose](): Promise<void> {
    if (this.#state !== 'closed') await new Promise<void>((resolve) => this.close(resolve));
  }

  address(): object {
    return toAddressInfo(this.#requireBound('getsockname'));
  }

  remoteAddress(): object {
    if (this.#remote === null) throw nodeError('ERR_SOCKET_DGRAM_NOT_CONNECTED', 'Not connected');
    return toAddressInfo(this.#remote);
  }

  setBroadcast(isAllowed: boolean): void {
    this.#requireBound('setBroadcast');
    this.#mayBroadcast = Boolean(isAllowed);
  }

  addMembership(address: string): void {
    this.#throwIfClosed();
    if (address.includes(':')) throw new NotSimulated('An IPv6 multicast group', UNSUPPORTED_OPTIONS.ipv6Only);
    if (!isMulticast(address)) throw systemError('addMembership', 'EINVAL');
    this.#multicastGroups.add(address);
  }

  dropMembership(address: string): void {
    if (!this.#multicastGroups.delete(address)) throw systemError('dropMembership', 'EADDRNOTAVAIL');
  }

  addSourceSpecificMembership(): never {
    throw new NotSimulated('addSourceSpecificMembership', 'simulated multicast does not filter by source');
  }

  setMulticastLoopback(isEnabled: boolean): boolean {
    this.#hasMulticastLoopback = Boolean(isEnabled);
    return isEnabled;
  }

  // All members share one link and buffers never fill, so the following settings have no effect.
  setTTL(hops: number): number {
    return hops;
  }
  setMulticastTTL(hops: number): number {
    return hops;
  }
  setMulticastInterface(): void {}
  setRecvBufferSize(bytes: number): void {
    this.#bufferBytes.receive = 2 * bytes;
  }
  setSendBufferSize(bytes: number): void {
    this.#bufferBytes.send = 2 * bytes;
  }
  getRecvBufferSize(): number {
    return this.#bufferBytes.receive;
  }
  getSendBufferSize(): number {
    return this.#bufferBytes.send;
  }
  getSendQueueSize(): number {
    return 0;
  }
  getSendQueueCount(): number {
    return 0;
  }

  ref(): this {
    this.#isReferenced = true;
    return this;
  }

  unref(): this {
    this.#isReferenced = false;
    return this;
  }

  #requireBound(syscall: string): UdpBinding {
    this.#throwIfClosed();
    if (this.#binding === null) throw systemError(syscall, 'EBADF');
    return this.#binding;
  }

  #throwIfClosed(): void {
    if (this.#state === 'closed') throw nodeError('ERR_SOCKET_DGRAM_NOT_RUNNING', 'Not running');
  }
}

function toBytes(part: unknown): Uint8Array {
  if (typeof part === 'string') return Buffer.from(part);
  if (ArrayBuffer.isView(part)) return new Uint8Array(part.buffer, part.byteOffset, part.byteLength);
  const expectedType = 'of type string or an instance of Buffer, TypedArray, or DataView';
  throw nodeError('ERR_INVALID_ARG_TYPE', `The "buffer" argument must be ${expectedType}.`, TypeError);
}

/** Returns the simulated `node:dgram`. */
export function createDgramModule(context: Context): Record<string, unknown> {
  const ProcessSocket = class extends Socket {
    constructor(options: string | Options, onMessage?: () => void) {
      super(context, options, onMessage);
    }
  };
  return {
    Socket: matchInstancesOf(Object.defineProperty(ProcessSocket, 'name', { value: 'Socket' }), Socket),
    createSocket: (options: string | Options, onMessage?: () => void) => new ProcessSocket(options, onMessage),
  };
}
