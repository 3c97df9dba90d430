/** The global `WebSocket`: an RFC 6455 client on simulated connections. It supports no extensions. */
import { createHash } from 'node:crypto';
import * as http from 'node:http';
import type { Duplex } from 'node:stream';
import type { Context } from './context.ts';
import { rejectUnsupportedOptions } from './error.ts';
import { createAgentClass } from './http.ts';

const STATES = { CONNECTING: 0, OPEN: 1, CLOSING: 2, CLOSED: 3 };
const OPCODES = { continuation: 0, text: 1, binary: 2, close: 8, ping: 9, pong: 10 };
const CLOSE_CODES = { noStatus: 1_005, abnormal: 1_006 };
const ACCEPT_SUFFIX = '258EAFA5-E914-47DA-95CA-C5AB0DC85B11';

type Protocols = string | readonly string[];
type Init = Protocols | { readonly protocols?: Protocols; readonly headers?: Readonly<Record<string, string>> };

class Client extends EventTarget {
  readonly url: string;
  readonly extensions = '';
  protocol = '';
  readyState = STATES.CONNECTING;
  binaryType = 'blob';
  readonly #context: Context;
  readonly #request: http.ClientRequest;
  #socket: Duplex | null = null;
  #buffered: Buffer = Buffer.alloc(0);
  /** The fragments of the message that is being received. */
  #fragments: Buffer[] = [];
  #isText = false;
  /** The contents of the server's close frame. */
  #closeFrame: { readonly code: number; readonly reason: string } | null = null;
  /** Serializes sends, because a `Blob` is read asynchronously and later messages must not overtake it. */
  #sendQueue: Promise<void> = Promise.resolve();

  constructor(context: Context, address: string | URL, init: Init = []) {
    super();
    const options =
      typeof init === 'string' || Array.isArray(init) ? { protocols: init } : (init as Exclude<Init, Protocols>);
    rejectUnsupportedOptions('`WebSocket`', options, { dispatcher: "it would use undici's connections" });
    const url = URL.parse(String(address).replace(/^http/, 'ws'));
    if (url === null || !/^wss?:$/.test(url.protocol))
      throw new DOMException('expected a ws: or wss: url', 'SyntaxError');
    this.url = url.href;
    this.#context = context;
    const key = this.#randomBytes(16).toString('base64');
    const protocols = [options.protocols ?? []].flat().join(', ');
    const headers = {
      ...('headers' in options && options.headers),
      ...{ connection: 'upgrade', upgrade: 'websocket', 'sec-websocket-key': key, 'sec-websocket-version': '13' },
      ...(protocols !== '' && { 'sec-websocket-protocol': protocols }),
    };
    const agent = new (createAgentClass(context, url.protocol === 'wss:' ? 'https' : 'http'))();
    this.#request = http.get(url.href.replace('ws', 'http'), { headers, agent });
    this.#request.on('error', () => this.#onClosed()).on('response', () => this.#request.destroy(new Error('refused')));
    this.#request.on('upgrade', ({ headers: responseHeaders }, socket, head) => {
      socket.on('error', () => {}).on('close', () => this.#onClosed());
      const expectedAcceptKey = createHash('sha1').update(`${key}${ACCEPT_SUFFIX}`).digest('base64');
      if (responseHeaders['sec-websocket-accept'] !== expectedAcceptKey) return void socket.destroy();
      this.#socket = socket;
      this.protocol = responseHeaders['sec-websocket-protocol'] ?? '';
      this.readyState = STATES.OPEN;
      socket.unshift(head);
      socket.on('data', (bytes: Buffer) => this.#onData(bytes));
      this.#fire(new Event('open'));
    });
  }

  get bufferedAmount(): number {
    return this.#socket?.writableLength ?? 0;
  }

  send(data: unknown): void {
    if (this.readyState === STATES.CONNECTING) throw new DOMException('Sent before connected.', 'InvalidStateError');
    if (this.readyState !== STATES.OPEN) return;
    if (data instanceof Blob) this.#send(OPCODES.binary, data.bytes());
    else if (data instanceof ArrayBuffer) this.#send(OPCODES.binary, new Uint8Array(data.slice(0)));
    else if (!ArrayBuffer.isView(data)) this.#send(OPCODES.text, Buffer.from(String(data)));
    else this.#send(OPCODES.binary, new Uint8Array(data.buffer, data.byteOffset, data.byteLength).slice());
  }

  close(code?: number, reason = ''): void {
    if (code !== undefined && code !== 1_000 && !(code >= 3_000 && code < 5_000)) {
      throw new DOMException('invalid code', 'InvalidAccessError');
    }
    if (this.readyState >= STATES.CLOSING) return;
    const payload = code === undefined ? Buffer.alloc(0) : Buffer.from([code >> 8, code & 255, ...Buffer.from(reason)]);
    if (this.readyState === STATES.OPEN) this.#send(OPCODES.close, payload);
    else this.#request.destroy();
    this.readyState = STATES.CLOSING;
  }

  #send(opcode: number, content: Uint8Array | Promise<Uint8Array>): void {
    this.#sendQueue = this.#sendQueue.then(async () => {
      const payload = await content;
      const { length } = payload;
      const [lengthCode, lengthBytes] = length < 126 ? [length, 0] : length < 65_536 ? [126, 2] : [127, 8];
      const extendedLength = Buffer.alloc(8);
      extendedLength.writeUIntBE(length, 2, 6);
      // An all-zero mask keeps the payload readable in reports. Masking only exists to protect proxies.
      this.#socket?.write(
        Buffer.concat([
          Buffer.from([128 | opcode, 128 | lengthCode]),
          extendedLength.subarray(8 - lengthBytes),
          Buffer.alloc(4),
          payload,
        ]),
      );
    });
  }

  #onData(bytes: Buffer): void {
    this.#buffered = Buffer.concat([this.#buffered, bytes]);
    while (this.#buffered.length >= 2 && this.#closeFrame === null) {
      const buffered = this.#buffered;
      const [firstByte = 0, lengthCode = 0] = buffered;
      const start = lengthCode < 126 ? 2 : lengthCode === 126 ? 4 : 10;
      if (buffered.length < start) return;
      const end =
        start +
        (lengthCode < 126 ? lengthCode : lengthCode === 126 ? buffered.readUInt16BE(2) : buffered.readUIntBE(4, 6));
      if (buffered.length < end) return;
      this.#buffered = buffered.subarray(end);
      this.#onFrame(firstByte & 15, firstByte >= 128, buffered.subarray(start, end));
    }
  }

  #onFrame(opcode: number, isLast: boolean, payload: Buffer): void {
    if (opcode === OPCODES.pong) return;
    if (opcode === OPCODES.ping) return this.#send(OPCODES.pong, payload);
    if (opcode === OPCODES.close) {
      this.#closeFrame = {
        code: payload.length < 2 ? CLOSE_CODES.noStatus : payload.readUInt16BE(0),
        reason: payload.toString('utf8', 2),
      };
      if (this.readyState === STATES.OPEN) this.#send(OPCODES.close, payload.subarray(0, 2));
      this.readyState = STATES.CLOSING;
      return;
    }
    if (opcode !== OPCODES.continuation) this.#isText = opcode === OPCODES.text;
    this.#fragments.push(payload);
    if (!isLast) return;
    const message = new Uint8Array(Buffer.concat(this.#fragments.splice(0)));
    const toBinaryData = (): unknown => (this.binaryType === 'blob' ? new Blob([message]) : message.buffer);
    const data = this.#isText ? Buffer.from(message).toString() : toBinaryData();
    if (this.readyState === STATES.OPEN)
      this.#fire(new MessageEvent('message', { data, origin: new URL(this.url).origin }));
  }

  #onClosed(): void {
    if (this.readyState === STATES.CLOSED) return;
    this.readyState = STATES.CLOSED;
    const wasClean = this.#closeFrame !== null;
    if (!wasClean) this.#fire(Object.assign(new Event('error'), { message: '', error: new TypeError('') }));
    this.#fire(
      Object.assign(new Event('close'), { wasClean, code: CLOSE_CODES.abnormal, reason: '', ...this.#closeFrame }),
    );
  }

  #fire(event: Event): void {
    const handler: unknown = Reflect.get(this, `on${event.type}`);
    if (typeof handler === 'function') this.addEventListener(event.type, handler.bind(this), { once: true });
    this.dispatchEvent(event);
  }

  #randomBytes(length: number): Buffer {
    return Buffer.from(Array.from({ length }, () => this.#context.host.draw(256)));
  }
}

Object.assign(Client.prototype, STATES, { onopen: null, onmessage: null, onerror: null, onclose: null });

export function createWebSocketClass(context: Context): unknown {
  class WebSocket extends Client {
    constructor(url: string | URL, init?: Init) {
      super(context, url, init);
    }
  }
  return Object.assign(WebSocket, STATES);
}
