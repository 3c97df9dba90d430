/** A fake etcd server with scripted responses, for testing behavior that real servers rarely show. */
import { once } from 'node:events';
import { createServer, type Http2Server, type ServerHttp2Session, type ServerHttp2Stream } from 'node:http2';
import type { AddressInfo } from 'node:net';
import {
  AuthenticateRequest,
  AuthenticateResponse,
  MemberListResponse,
  RangeResponse,
  type ResponseHeader,
  WatchRequest,
  WatchResponse,
} from '../src/generated/etcdserverpb/rpc.ts';
import type { KeyValue } from '../src/generated/mvccpb/kv.ts';
import { encodeGrpcMessage, GrpcCode, GrpcError } from '../src/grpc/status.ts';
import { INSTANCE_HEADER } from '../src/transport/remote/own-cluster.ts';

/** A compression flag and a 32-bit length precede each gRPC message. */
const PREFIX_BYTES = 5;

/** A watch that a client has created. */
export interface OpenWatch {
  readonly startRevision: bigint;
  send(response: Partial<WatchResponse>): void;
  fail(error: GrpcError): void;
}

export class ScriptedServer {
  revision = 10;
  clusterId = 1n;
  /** The random id of a Polder cluster. Without one, the server sends no such header. */
  instanceId: string | undefined;
  /** URLs in the member list. */
  addresses: string[] = [];
  readonly watches: OpenWatch[] = [];
  /** Passwords that clients have sent. */
  readonly passwords: string[] = [];
  readonly #server: Http2Server;
  readonly #sessions = new Set<ServerHttp2Session>();
  connectionCount = 0;
  /** The entries that every read returns. */
  kvs: KeyValue[] = [];
  /** Number of responses that carried a non-empty member list. */
  memberListResponseCount = 0;
  /** Number of upcoming member list requests that fail with "no leader", as during an election. */
  remainingNoLeaderErrors = 0;
  /** The error with which every login fails, if any. */
  loginError: GrpcError | null = null;
  /** The error with which every read fails, if any. */
  readError: GrpcError | null = null;
  /** The error with which every put and transaction fails. */
  writeError = new GrpcError(GrpcCode.unimplemented, 'The script has no writes.');
  /** Number of puts and transactions received. */
  writeCount = 0;

  private constructor(server: Http2Server) {
    this.#server = server;
    server.on('session', (session) => {
      this.connectionCount++;
      this.#sessions.add(session);
    });
    server.on('stream', (stream: ServerHttp2Stream, headers) => {
      const call = new ServerCall(stream, this.instanceId);
      void call.request.then((request) => this.#serve(headers[':path'], request, call));
    });
  }

  static async start(maxConcurrentStreams = 100): Promise<ScriptedServer> {
    const server = createServer({ settings: { maxConcurrentStreams } });
    await once(server.listen(0, '127.0.0.1'), 'listening');
    return new ScriptedServer(server);
  }

  get address(): string {
    return `127.0.0.1:${(this.#server.address() as AddressInfo).port}`;
  }

  async close(): Promise<void> {
    const closed = once(this.#server, 'close');
    this.#server.close();
    for (const session of this.#sessions) {
      // Send GOAWAY first, so that the client learns of the shutdown before its connection breaks.
      session.close();
      setImmediate(() => session.destroy());
    }
    await closed;
  }

  #serve(path: string | undefined, request: Uint8Array, call: ServerCall): void {
    switch (path) {
      case '/etcdserverpb.Auth/Authenticate':
        return this.loginError === null ? call.reply(this.#logIn(request)) : call.end(this.loginError);
      case '/etcdserverpb.Cluster/MemberList':
        if (this.remainingNoLeaderErrors-- > 0)
          return call.end(new GrpcError(GrpcCode.unavailable, 'etcdserver: no leader'));
        return call.reply(this.#handleMemberList());
      case '/etcdserverpb.KV/Range':
        return this.readError === null ? call.reply(this.#handleRange()) : call.end(this.readError);
      case '/etcdserverpb.KV/Put':
      case '/etcdserverpb.KV/Txn':
        this.writeCount++;
        return call.end(this.writeError);
      case '/etcdserverpb.Watch/Watch':
        return this.#handleWatch(request, call);
      default:
        return call.end(new GrpcError(GrpcCode.unimplemented, `The script has no method ${path}.`));
    }
  }

  #header(revision = this.revision): ResponseHeader {
    return { clusterId: this.clusterId, memberId: 1n, revision: BigInt(revision), raftTerm: 1n };
  }

  #logIn(message: Uint8Array): Uint8Array {
    this.passwords.push(AuthenticateRequest.decode(message).password);
    return AuthenticateResponse.encode({ header: this.#header(), token: 'token' }).finish();
  }

  #handleMemberList(): Uint8Array {
    if (this.addresses.length > 0) this.memberListResponseCount++;
    const member = { ID: 1n, name: 'm1', peerURLs: [], clientURLs: this.addresses, isLearner: false };
    return MemberListResponse.encode({ header: this.#header(0), members: [member] }).finish();
  }

  #handleRange(): Uint8Array {
    return RangeResponse.encode({ header: this.#header(), kvs: this.kvs, more: false, count: 0n }).finish();
  }

  #handleWatch(message: Uint8Array, call: ServerCall): void {
    const send = (response: Partial<WatchResponse>): void => {
      const fullResponse = { ...WatchResponse.decode(new Uint8Array(0)), header: this.#header(), ...response };
      call.send(WatchResponse.encode(fullResponse).finish());
    };
    const { requestUnion: request } = WatchRequest.decode(message);
    if (request?.$case !== 'createRequest') return;
    send({ created: true });
    this.watches.push({ startRevision: request.value.startRevision, send, fail: (error) => call.end(error) });
  }
}

/** The server's side of one gRPC call. It reads only the first message, because the client opens a stream per watch. */
class ServerCall {
  readonly request: Promise<Uint8Array>;
  readonly #stream: ServerHttp2Stream;
  #trailers = { 'grpc-status': '0', 'grpc-message': '' };

  constructor(stream: ServerHttp2Stream, instanceId: string | undefined) {
    this.#stream = stream;
    // Clients cancel calls by resetting their streams.
    stream.on('error', () => undefined);
    stream.on('wantTrailers', () => stream.sendTrailers(this.#trailers));
    const headers = { 'content-type': 'application/grpc', [INSTANCE_HEADER]: instanceId };
    if (!stream.closed) stream.respond(headers, { waitForTrailers: true });
    this.request = new Promise((resolve) => {
      let received = Buffer.alloc(0);
      stream.on('data', (chunk: Buffer) => {
        received = Buffer.concat([received, chunk]);
        if (received.length < PREFIX_BYTES) return;
        const end = PREFIX_BYTES + received.readUInt32BE(1);
        if (received.length >= end) resolve(received.subarray(PREFIX_BYTES, end));
      });
    });
  }

  send(message: Uint8Array): void {
    const prefix = Buffer.alloc(PREFIX_BYTES);
    prefix.writeUInt32BE(message.length, 1);
    this.#stream.write(Buffer.concat([prefix, message]));
  }

  reply(message: Uint8Array): void {
    this.send(message);
    this.end();
  }

  end(error?: GrpcError): void {
    if (error !== undefined)
      this.#trailers = { 'grpc-status': String(error.code), 'grpc-message': encodeGrpcMessage(error.message) };
    this.#stream.end();
  }
}
