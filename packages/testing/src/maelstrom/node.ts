import { type Body, ErrorCode, RpcError } from './message.ts';

/** A plain JSON value. */
export type Value = null | boolean | number | string | readonly Value[] | { readonly [name: string]: Value };

/**
 * The fields of a reply. The `type` field is added automatically: the request's type plus `_ok`. Return `{}` for an
 * empty reply.
 */
export type Reply = Readonly<Record<string, unknown>>;
export type Handler = (body: Body, src: string) => Reply | Promise<Reply>;

/** The API of a node. The same code runs in the simulator and, with `serve`, as a real process. */
export interface Node {
  /** This node's name, such as `n1`. In a real process, it is known once `init` has arrived. */
  readonly id: string;
  /** The names of all nodes. */
  readonly ids: readonly string[];
  /** The names of the other nodes. */
  readonly peers: readonly string[];
  /** The values that earlier incarnations of this node saved. */
  readonly stored: Readonly<Record<string, Value>>;
  /**
   * Registers the handler for requests of this type. Its return value is the reply, and a thrown `RpcError` becomes an
   * error reply. The handler for `init` is called at startup.
   */
  on(type: string, handler: Handler): this;
  /** Sends a message to another node. Delivery is not guaranteed. */
  send(dest: string, body: Body): void;
  /** Sends a request and waits for the reply. Throws an `RpcError` with the reply's code, or with code 0 on timeout. */
  rpc(dest: string, body: Body, timeoutMs?: number): Promise<Body>;
  sleep(ms: number): Promise<void>;
  /** Saves a value. It survives a crash once the promise is fulfilled. */
  save(name: string, value: Value): Promise<void>;
  /** The node's monotonic clock in milliseconds. */
  nowMs(): number;
  /** Milliseconds since 1970 by the node's wall clock, which can be wrong and may jump. */
  wallMs(): number;
  /** Returns a random integer from 0 to `bound` - 1. */
  draw(bound: number): number;
  /** Exposes part of the node's state to the simulation's invariants. */
  expose(state: () => Value): void;
}

/** The program of a node. It registers handlers and may start background work. */
export type NodeProgram = (node: Node) => unknown;

/** The operations that differ between a simulated node and a real process. */
export interface NodePlatform extends Pick<Node, 'nowMs' | 'wallMs' | 'draw' | 'save' | 'stored' | 'expose'> {
  send(src: string, dest: string, body: Body): void;
  /** Calls `onExpired` after `afterMs`. Returns a function that cancels the timer. */
  setTimer(afterMs: number, onExpired: () => void): () => void;
  /** Called when a handler throws something other than an `RpcError`. */
  onHandlerError(type: string, error: unknown): void;
}

const DEFAULT_RPC_TIMEOUT_MS = 1_000;

/** Matches replies to requests, and dispatches requests to handlers. */
export class MessageNode implements Node {
  id = '';
  ids: readonly string[] = [];
  readonly stored: Node['stored'];
  readonly nowMs: Node['nowMs'];
  readonly wallMs: Node['wallMs'];
  readonly draw: Node['draw'];
  readonly save: Node['save'];
  readonly expose: Node['expose'];
  readonly #platform: NodePlatform;
  readonly #handlers = new Map<string, Handler>();
  readonly #pendingRequests = new Map<number, (response: Body) => void>();
  #lastMessageId = 0;

  constructor(platform: NodePlatform) {
    this.#platform = platform;
    ({
      stored: this.stored,
      nowMs: this.nowMs,
      wallMs: this.wallMs,
      draw: this.draw,
      save: this.save,
      expose: this.expose,
    } = platform);
  }

  get peers(): string[] {
    return this.ids.filter((id) => id !== this.id);
  }

  on(type: string, handler: Handler): this {
    this.#handlers.set(type, handler);
    return this;
  }

  send(dest: string, body: Body): void {
    this.#platform.send(this.id, dest, body);
  }

  async rpc(dest: string, body: Body, timeoutMs = DEFAULT_RPC_TIMEOUT_MS): Promise<Body> {
    const id = ++this.#lastMessageId;
    const response = await new Promise<Body>((settle) => {
      const text = `${dest} did not answer ${body.type} within ${timeoutMs} ms`;
      const cancelTimeout = this.#platform.setTimer(timeoutMs, () =>
        settle({ type: 'error', code: ErrorCode.timeout, text }),
      );
      this.#pendingRequests.set(id, (reply) => {
        cancelTimeout();
        settle(reply);
      });
      this.send(dest, { ...body, msg_id: id });
    });
    this.#pendingRequests.delete(id);
    if (response.type === 'error') throw new RpcError(response['code'], response['text'], response['ask']);
    return response;
  }

  sleep(ms: number): Promise<void> {
    if (typeof ms !== 'number' || Number.isNaN(ms))
      throw new TypeError(
        `Invalid delay ${JSON.stringify(ms)} for node.sleep. Use milliseconds, as in node.sleep(1000).`,
      );
    return new Promise((done) => void this.#platform.setTimer(ms, done));
  }

  receive(src: string, body: Body): void {
    if (body.in_reply_to === undefined) void this.#handle(src, body);
    else this.#pendingRequests.get(body.in_reply_to)?.(body);
  }

  async #handle(src: string, body: Body): Promise<void> {
    const { type, msg_id: in_reply_to } = body;
    if (type === 'init') [this.id, this.ids] = [body['node_id'], body['node_ids']];
    const handler = this.#handlers.get(type) ?? (type === 'init' ? () => ({}) : throwNotSupported);
    let reply: Body;
    try {
      reply = { ...(await handler(body, src)), type: `${type}_ok` };
    } catch (error) {
      const code = getErrorCode(error);
      if (code === null) this.#platform.onHandlerError(type, error);
      const text = error instanceof Error ? error.message : String(error);
      reply = { type: 'error', code: code ?? ErrorCode.crash, text, ...getRedirect(error) };
    }
    if (in_reply_to !== undefined) this.send(src, { ...reply, in_reply_to });
  }
}

/**
 * Returns the code of an `RpcError`, or null. Avoids `instanceof`, because the program may load another copy of the
 * class.
 */
function getErrorCode(error: unknown): number | null {
  const code = typeof error === 'object' && error !== null && 'code' in error ? error.code : null;
  return typeof code === 'number' ? code : null;
}

/** Returns the error's redirect, if any: `ask` names the node to which the client should send its request instead. */
function getRedirect(error: unknown): { readonly ask?: unknown } {
  const hasRedirect = typeof error === 'object' && error !== null && 'ask' in error && error.ask !== null;
  return hasRedirect ? { ask: error.ask } : {};
}

function throwNotSupported(body: Body): never {
  throw new RpcError(ErrorCode.notSupported, `this node has no handler for ${body.type}`);
}
