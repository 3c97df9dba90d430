/**
 * Integrates the balancer with `@grpc/grpc-js` clients. A resolver supplies the current backends, and a load-balancing
 * policy chooses among the connected ones. Both use that package's experimental API, which may change in any release.
 * Tested with version 1.14.7.
 */

import { experimental, Metadata, connectivityState as State, status as Status, type StatusObject } from '@grpc/grpc-js';
import { argumentTypeError, misuseError } from '../support/error.ts';
import { checkOptions, requireType } from '../support/options.ts';
import { toSocketAddress } from '../support/socket-address.ts';
import type { BackendCall, CallResult } from './backend-call.ts';
import { type Backends, EXPLAIN_NO_BACKEND, parseBackendUrl, startCall } from './backends.ts';

type Connection = InstanceType<typeof experimental.LeafLoadBalancer>;
type Addresses = Parameters<experimental.LoadBalancer['updateAddressList']>[0];
type CallConfig = ReturnType<experimental.ConfigSelector['invoke']>;

export interface GrpcTargetOptions {
  /** The host for which TLS certificates are checked. Default: `backend`. */
  readonly authority?: string | undefined;
  /**
   * The methods (`package.Service/Method`) or whole services (`package.Service`) that may be retried after UNAVAILABLE.
   * Other calls are retried only if no server has processed them.
   */
  readonly idempotent?: readonly string[] | undefined;
}

const PLUGIN_NAME = 'polder';
/** The backoff is short, because a retry prefers another backend. */
const RETRY_POLICY = {
  maxAttempts: 3,
  initialBackoff: '0.01s',
  maxBackoff: '0.25s',
  backoffMultiplier: 2,
  retryableStatusCodes: [Status.UNAVAILABLE],
};

/** Disables retries while more than about a sixth of the calls fail, because retries would make an outage worse. */
const RETRY_THROTTLING = { maxTokens: 10, tokenRatio: 0.2 };

/** The registered targets, by their path. */
const targets = new Map<string, { readonly backends: Backends; readonly options: GrpcTargetOptions }>();

/** Returns the address for gRPC clients: `new Greeter(grpcTarget(api), credentials)`. Call it once for each service. */
export function grpcTarget(backends: Backends, options: GrpcTargetOptions = {}): string {
  if (typeof backends?.pick !== 'function')
    throw argumentTypeError(
      'The first argument of grpcTarget',
      backends,
      'a balancer',
      'grpcTarget(balancer(addresses))',
    );
  checkOptions('grpcTarget', options, [], {
    authority: requireType('string'),
    idempotent: (value, name) => {
      if (!Array.isArray(value))
        throw argumentTypeError(name, value, 'an array', "idempotent: ['package.Service/Method']");
    },
  });
  if (!('statusOrFromValue' in experimental))
    throw misuseError('This version of @grpc/grpc-js is too old. Install 1.14 or newer.');
  if (targets.size === 0) {
    experimental.registerResolver(PLUGIN_NAME, BackendsResolver);
    experimental.registerLoadBalancerType(PLUGIN_NAME, BackendsPolicy, PolicyConfig);
  }
  const path = String(targets.size + 1);
  targets.set(path, { backends, options });
  return `${PLUGIN_NAME}:${path}`;
}

function lookUpTarget({ path }: experimental.GrpcUri) {
  const target = targets.get(path);
  if (target === undefined)
    throw new Error(`There is no gRPC target ${PLUGIN_NAME}:${path}. Use the string that grpcTarget returned.`);
  return target;
}

/** Passes each change of the backends to the channel. */
class BackendsResolver implements experimental.Resolver {
  readonly #backends: Backends;
  readonly #listener: experimental.ResolverListener;
  readonly #selector: experimental.ConfigSelector;
  #unsubscribe: (() => void) | null = null;

  constructor(target: experimental.GrpcUri, listener: experimental.ResolverListener) {
    const { backends, options } = lookUpTarget(target);
    this.#backends = backends;
    this.#listener = listener;
    // Create the selector only once. It becomes part of the connections' options, and the channel closes a connection
    // whose options change.
    this.#selector = { invoke: (method) => createCallConfig(method, options.idempotent ?? []), unref: () => {} };
  }

  static getDefaultAuthority(target: experimental.GrpcUri): string {
    return lookUpTarget(target).options.authority ?? 'backend';
  }

  updateResolution(): void {
    this.#unsubscribe ??= this.#backends.subscribe(() => this.#update());
    // Notify the channel asynchronously: its listener must not run before `updateResolution` returns.
    this.#backends.ready().then(
      () => this.#update(),
      (error: unknown) => this.#fail(error),
    );
  }

  destroy(): void {
    this.#unsubscribe?.();
    this.#unsubscribe = null;
  }

  #update(): void {
    if (this.#unsubscribe === null) return;
    const endpoints = this.#backends.addresses.map((address) => ({
      addresses: [toSocketAddress(parseBackendUrl(address))],
    }));
    const serviceConfig = {
      loadBalancingConfig: [{ [PLUGIN_NAME]: this.#backends }],
      methodConfig: [],
      retryThrottling: RETRY_THROTTLING,
    };
    const attributes = { [experimental.CHANNEL_ARGS_CONFIG_SELECTOR_KEY]: this.#selector };
    const endpointsResult = experimental.statusOrFromValue(endpoints);
    this.#listener(endpointsResult, attributes, experimental.statusOrFromValue(serviceConfig), '');
  }

  #fail(error: unknown): void {
    if (this.#unsubscribe === null) return;
    const details = error instanceof Error ? error.message : String(error);
    const failure = { code: Status.UNAVAILABLE, details, metadata: new Metadata() };
    this.#listener(experimental.statusOrFromError(failure), {}, null, '');
  }
}

/** Tracks which backends one call has tried, and reports the result of each attempt to the balancer. */
class AttemptTracker extends experimental.BaseFilter {
  readonly triedAddresses = new Set<string>();
  #currentPick: BackendCall | null = null;

  begin(picked: BackendCall): void {
    // If the previous pick has not ended, it was never used: its connection dropped right after the pick.
    this.#currentPick?.end('ignored');
    this.#currentPick = picked;
  }

  end(result: CallResult): void {
    this.#currentPick?.end(result);
  }

  override receiveMetadata(metadata: Metadata): Metadata {
    this.#currentPick?.waitForBody();
    return metadata;
  }

  /** Ends the wait at the first message. Otherwise a stream would count as in flight. The trailers decide the result. */
  override receiveMessage(message: Promise<Buffer>): Promise<Buffer> {
    this.#currentPick?.stopWaiting();
    return message;
  }

  override receiveTrailers(status: StatusObject): StatusObject {
    this.end(toCallResult(status.code));
    return status;
  }
}

/**
 * Each call's attempts, keyed by its `pickInformation` object. The channel passes that object to every pick for the
 * call.
 */
const attemptsByCall = new WeakMap<object, AttemptTracker>();

function createCallConfig(path: string, idempotentMethods: readonly string[]): CallConfig {
  const [, service = '', method = ''] = path.split('/');
  const isIdempotent = idempotentMethods.includes(service) || idempotentMethods.includes(`${service}/${method}`);
  const attempts = new AttemptTracker();
  const pickInformation = {};
  attemptsByCall.set(pickInformation, attempts);
  return {
    methodConfig: { name: [], ...(isIdempotent ? { retryPolicy: RETRY_POLICY } : {}) },
    pickInformation,
    status: Status.OK,
    dynamicFilterFactories: [{ createFilter: () => attempts }],
  };
}

class PolicyConfig implements experimental.TypedLoadBalancingConfig {
  readonly backends: Backends;

  constructor(backends: Backends) {
    this.backends = backends;
  }

  static createFromJson(backends: Backends): PolicyConfig {
    return new PolicyConfig(backends);
  }

  getLoadBalancerName(): string {
    return PLUGIN_NAME;
  }

  toJsonObject(): object {
    return { [PLUGIN_NAME]: {} };
  }
}

/** Keeps a connection to each backend, and lets the balancer choose among those that are connected. */
class BackendsPolicy implements experimental.LoadBalancer {
  readonly #channel: experimental.ChannelControlHelper;
  readonly #childHelper: experimental.ChannelControlHelper;
  #connections: ReadonlyMap<string, Connection> = new Map();
  #backends: Backends | null = null;
  #lastError = '';

  constructor(channel: experimental.ChannelControlHelper) {
    this.#channel = channel;
    this.#childHelper = experimental.createChildChannelControlHelper(channel, {
      updateState: (_state, _picker, error) => {
        this.#lastError = error ?? this.#lastError;
        this.#updateChannelState();
      },
    });
  }

  updateAddressList(
    endpointsResult: Addresses,
    config: experimental.TypedLoadBalancingConfig,
    options: Record<string, unknown>,
    resolutionNote: string,
  ): boolean {
    if (!(config instanceof PolicyConfig)) return false;
    this.#backends = config.backends;
    if (!endpointsResult.ok) {
      this.#lastError = endpointsResult.error.details;
      this.#updateChannelState();
      return true;
    }
    const previous = this.#connections;
    const connect = (address: string): Connection =>
      new experimental.LeafLoadBalancer(
        { addresses: [toSocketAddress(parseBackendUrl(address))] },
        this.#childHelper,
        options,
        resolutionNote,
      );
    this.#connections = new Map(
      config.backends.addresses.map((address) => [address, previous.get(address) ?? connect(address)]),
    );
    for (const [address, connection] of this.#connections) if (!previous.has(address)) connection.startConnecting();
    for (const [address, connection] of previous) if (!this.#connections.has(address)) connection.destroy();
    this.#updateChannelState();
    return true;
  }

  /** A no-op, because the policy always keeps a connection to each backend and is never idle. */
  exitIdle(): void {}

  /** A no-op, because each connection manages its own backoff. */
  resetBackoff(): void {}

  destroy(): void {
    for (const connection of this.#connections.values()) connection.destroy();
    this.#connections = new Map();
  }

  getTypeName(): string {
    return PLUGIN_NAME;
  }

  /** Tells the channel whether it can send calls, and how to choose a connection. */
  #updateChannelState(): void {
    const states = new Set<State>();
    const readyConnections = new Map<string, Connection>();
    for (const [address, connection] of this.#connections) {
      const state = connection.getConnectivityState();
      states.add(state);
      if (state === State.READY) readyConnections.set(address, connection);
      if (state === State.IDLE) connection.exitIdle();
    }
    if (readyConnections.size > 0 && this.#backends !== null) {
      this.#channel.updateState(State.READY, new ReadyPicker(this.#backends, readyConnections), null);
    } else if (states.has(State.CONNECTING) || states.has(State.IDLE)) {
      this.#channel.updateState(State.CONNECTING, new experimental.QueuePicker(this), null);
    } else {
      const noBackend = this.#backends?.[EXPLAIN_NO_BACKEND]() ?? 'There is no backend.';
      const details = states.size === 0 ? noBackend : `No backend can be reached. ${this.#lastError}`;
      this.#channel.updateState(State.TRANSIENT_FAILURE, new experimental.UnavailablePicker({ details }), details);
    }
  }
}

class ReadyPicker implements experimental.Picker {
  readonly #backends: Backends;
  readonly #readyConnections: ReadonlyMap<string, Connection>;

  constructor(backends: Backends, readyConnections: ReadonlyMap<string, Connection>) {
    this.#backends = backends;
    this.#readyConnections = readyConnections;
  }

  pick(call: experimental.PickArgs): experimental.PickResult {
    const attempts = attemptsByCall.get(call.extraPickInfo);
    const isReady = (address: string): boolean => this.#readyConnections.has(address);
    const isUntried = (address: string): boolean => isReady(address) && attempts?.triedAddresses.has(address) !== true;
    // If all backends were tried, reuse one. With a single backend, a retry can then succeed after a restart.
    const picked = startCall(this.#backends, isUntried) ?? startCall(this.#backends, isReady);
    const connection = this.#readyConnections.get(picked?.address ?? '');
    if (picked === null || connection === undefined) return new experimental.UnavailablePicker().pick(call);
    attempts?.begin(picked);
    return {
      ...connection.getPicker().pick(call),
      onCallStarted: () => attempts?.triedAddresses.add(picked.address),
      onCallEnded: (code) => picked.end(toCallResult(code)),
    };
  }
}

/** The status codes that indicate a server fault rather than a caller's error. */
const SERVER_FAULT_CODES: ReadonlySet<Status> = new Set([
  Status.UNKNOWN,
  Status.DEADLINE_EXCEEDED,
  Status.RESOURCE_EXHAUSTED,
  Status.INTERNAL,
  Status.UNAVAILABLE,
  Status.DATA_LOSS,
]);

function toCallResult(code: Status): CallResult {
  if (code === Status.CANCELLED) return 'ignored';
  return SERVER_FAULT_CODES.has(code) ? 'failed' : 'succeeded';
}
