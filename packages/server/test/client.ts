/** A test client that can authenticate, and helpers that set up users and roles. */

import { Permission_Type as Type } from '@polder/client/internal/generated/authpb/auth';
import * as rpc from '@polder/client/internal/generated/etcdserverpb/rpc';
import { LockRequest } from '@polder/client/internal/generated/v3lockpb/v3lock';
import { type ClientCredentials, GrpcClient } from '@polder/client/internal/grpc/client';
import { text, utf8 } from '@polder/core/internal';
import type { Member } from '../src/embed/member/member.ts';

const TIMEOUT_MS = 30_000;
const EMPTY_BYTES = new Uint8Array(0);

/** A client of one member, authenticated or anonymous. */
export class Client {
  readonly #client: GrpcClient;
  readonly #url: string;
  readonly #metadata: Readonly<Record<string, string>>;

  constructor(client: GrpcClient, url: string, token = '', metadata: Readonly<Record<string, string>> = {}) {
    this.#client = client;
    this.#url = url;
    this.#metadata = token === '' ? metadata : { ...metadata, token };
  }

  static async connect({ clientUrl }: Member, token?: string, credentials?: ClientCredentials): Promise<Client> {
    const { hostname, port, href } = new URL(clientUrl ?? '');
    return new Client(await GrpcClient.connect(hostname, Number(port), TIMEOUT_MS, credentials), href, token);
  }

  /** Makes a unary call. Fields that are omitted get their default values. */
  async call<Request extends object>(
    path: string,
    requestCodec: rpc.MessageFns<Request>,
    fields: object = {},
  ): Promise<Uint8Array> {
    const message = requestCodec.encode({ ...requestCodec.decode(EMPTY_BYTES), ...fields }).finish();
    return this.#client.call(`/etcdserverpb.${path}`, message, { timeoutMs: TIMEOUT_MS, metadata: this.#metadata });
  }

  async login(name: string, password: string): Promise<string> {
    return rpc.AuthenticateResponse.decode(
      await this.call('Auth/Authenticate', rpc.AuthenticateRequest, { name, password }),
    ).token;
  }

  /** Logs in, and returns a client for that user on the same connection. */
  async loginAs(name: string, password = name): Promise<Client> {
    return new Client(this.#client, this.#url, await this.login(name, password));
  }

  /** Returns a client on the same connection that also sends `metadata`. */
  withMetadata(metadata: Readonly<Record<string, string>>): Client {
    return new Client(this.#client, this.#url, '', { ...this.#metadata, ...metadata });
  }

  put(key: string, overrides: object = {}): Promise<Uint8Array> {
    return this.call('KV/Put', rpc.PutRequest, { key: utf8(key), value: utf8('v'), ...overrides });
  }

  async get(key: string, overrides: object = {}): Promise<string[]> {
    const response = await this.call('KV/Range', rpc.RangeRequest, { key: utf8(key), ...overrides });
    return rpc.RangeResponse.decode(response).kvs.map((kv) => text(kv.value));
  }

  async *watch(key: string, fields: object = {}): AsyncGenerator<rpc.WatchResponse> {
    const createRequest = { ...rpc.WatchCreateRequest.decode(EMPTY_BYTES), key: utf8(key), ...fields };
    const message = rpc.WatchRequest.encode({
      requestUnion: { $case: 'createRequest', value: createRequest },
    }).finish();
    const options = { signal: AbortSignal.timeout(TIMEOUT_MS), metadata: this.#metadata };
    for await (const response of this.#client.stream('/etcdserverpb.Watch/Watch', message, options)) {
      yield rpc.WatchResponse.decode(response);
    }
  }

  async keepAlive(ID: bigint): Promise<bigint> {
    return rpc.LeaseKeepAliveResponse.decode(await this.call('Lease/LeaseKeepAlive', rpc.LeaseKeepAliveRequest, { ID }))
      .TTL;
  }

  lock(name: string): Promise<Uint8Array> {
    const message = LockRequest.encode({ name: utf8(name), lease: 0n }).finish();
    return this.#client.call('/v3lockpb.Lock/Lock', message, { timeoutMs: TIMEOUT_MS, metadata: this.#metadata });
  }

  async requestHttp(path: string, body?: object, extraHeaders: Record<string, string> = {}): Promise<[number, string]> {
    const headers = { 'content-type': 'application/json', ...this.#metadata, ...extraHeaders };
    const init = body === undefined ? { headers } : { method: 'POST', headers, body: JSON.stringify(body) };
    const response = await fetch(new URL(path, this.#url), init);
    return [response.status, await response.text()];
  }

  close(): Promise<void> {
    return this.#client.close();
  }
}

/**
 * Creates the users `root` and `ann`, and enables authentication. `ann` may read and write the keys from `a` to `b`.
 */
export async function enableAuth(client: Client): Promise<void> {
  for (const name of ['root', 'ann'])
    await client.call('Auth/UserAdd', rpc.AuthUserAddRequest, { name, password: name });
  for (const [user, role] of [
    ['root', 'root'],
    ['ann', 'some'],
  ]) {
    await client.call('Auth/RoleAdd', rpc.AuthRoleAddRequest, { name: role });
    await client.call('Auth/UserGrantRole', rpc.AuthUserGrantRoleRequest, { user, role });
  }
  await grantReadWrite(client, 'a', 'b');
  await client.call('Auth/AuthEnable', rpc.AuthEnableRequest);
}

/** Grants read and write access to the role `some`, which `enableAuth` assigns to `ann`. */
export async function grantReadWrite(client: Client, key: string, rangeEnd = ''): Promise<void> {
  const perm = { permType: Type.READWRITE, key: utf8(key), rangeEnd: utf8(rangeEnd) };
  await client.call('Auth/RoleGrantPermission', rpc.AuthRoleGrantPermissionRequest, { name: 'some', perm });
}
