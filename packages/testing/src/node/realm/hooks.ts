/**
 * Per-process versions of `node:diagnostics_channel` and `node:async_hooks`. Subscribers see only the events of their
 * own simulated process.
 */
import asyncHooks from 'node:async_hooks';
import channels from 'node:diagnostics_channel';
import { invalidTypeError } from '../errors.ts';
import type { Exports } from '../not-simulated.ts';
import { currentRealm, type Realm } from './realm.ts';

type Name = string | symbol;
type Subscriber = (message: unknown, name: Name) => void;
type Store = asyncHooks.AsyncLocalStorage<unknown>;

const TRACE_EVENTS = ['start', 'end', 'asyncStart', 'asyncEnd', 'error'];
/** Node's typings lack this export. */
const RealBoundedChannel: new (nameOrChannels: unknown) => object = Reflect.get(channels, 'BoundedChannel');

export function createDiagnosticsChannelModule(realm: Realm): Exports {
  const channelsByName = new Map<Name, ReturnType<typeof createChannel>>();
  const channel = (name: Name) => {
    if (typeof name !== 'string' && typeof name !== 'symbol')
      throw invalidTypeError('channel', 'of type string or symbol', name);
    const namedChannel = channelsByName.get(name) ?? createChannel(realm, name);
    channelsByName.set(name, namedChannel);
    return namedChannel;
  };
  // Node would look a name up among the real channels.
  const resolveChannels = (nameOrChannels: unknown) =>
    (typeof nameOrChannels === 'string'
      ? Object.fromEntries(TRACE_EVENTS.map((event) => [event, channel(`tracing:${nameOrChannels}:${event}`)]))
      : nameOrChannels) as never;
  class BoundedChannel extends RealBoundedChannel {
    constructor(nameOrChannels: unknown) {
      super(resolveChannels(nameOrChannels));
    }
  }
  return {
    BoundedChannel,
    Channel: channels.Channel,
    boundedChannel: (nameOrChannels: unknown) => new BoundedChannel(nameOrChannels),
    channel,
    hasSubscribers: (name: Name) => channelsByName.get(name)?.hasSubscribers ?? false,
    subscribe: (name: Name, subscriber: Subscriber) => channel(name).subscribe(subscriber),
    unsubscribe: (name: Name, subscriber: Subscriber) => channel(name).unsubscribe(subscriber),
    tracingChannel: (nameOrChannels: unknown) => channels.tracingChannel(resolveChannels(nameOrChannels)),
  };
}

function createChannel(realm: Realm, name: Name) {
  let subscribers: readonly Subscriber[] = [];
  const stores = new Map<Store, (message: unknown) => unknown>();
  const publish = (message: unknown): void => {
    for (const subscriber of subscribers) {
      try {
        subscriber(message, name);
      } catch (error) {
        throwUncaught(error);
      }
    }
  };
  // Node's built-in HTTP module publishes on the real channel, so forward those messages.
  const forward = (message: unknown): void => void (currentRealm() === realm && publish(message));
  const stopForwarding = (): void => void channels.unsubscribe(name, forward);
  const simulatedChannel = {
    name,
    // Node's tracing and bounded channels read this field instead of calling `withStoreScope`.
    _stores: stores,
    publish,
    get hasSubscribers() {
      return subscribers.length + stores.size > 0;
    },
    subscribe: (subscriber: Subscriber): void => {
      if (typeof subscriber !== 'function') throw invalidTypeError('subscription', 'of type function', subscriber);
      subscribers = [...subscribers, subscriber];
      stopForwarding();
      channels.subscribe(name, forward);
      realm.onEnd(stopForwarding);
    },
    unsubscribe: (subscriber: Subscriber): boolean => {
      const index = subscribers.indexOf(subscriber);
      if (index >= 0) subscribers = subscribers.toSpliced(index, 1);
      return index >= 0;
    },
    bindStore: (store: Store, transform = (message: unknown) => message) => void stores.set(store, transform),
    unbindStore: (store: Store) => stores.delete(store),
    withStoreScope: (message: unknown): Disposable => {
      const scopes = new DisposableStack();
      for (const [store, transform] of stores) {
        try {
          scopes.use(store.withScope(transform(message)));
        } catch (error) {
          throwUncaught(error);
        }
      }
      publish(message);
      return scopes;
    },
    runStores: (message: unknown, callback: () => unknown, self?: unknown, ...args: unknown[]): unknown => {
      using _scope = simulatedChannel.withStoreScope(message);
      return Reflect.apply(callback, self, args);
    },
  };
  return Object.setPrototypeOf(simulatedChannel, channels.Channel.prototype) as typeof simulatedChannel;
}

function throwUncaught(error: unknown): void {
  process.nextTick(() => {
    throw error;
  });
}

export function createAsyncHooksModule(realm: Realm): Exports {
  const createHook = (callbacks: Readonly<Record<string, unknown>>): asyncHooks.AsyncHook => {
    const filteredCallbacks = ['init', 'before', 'after', 'destroy', 'promiseResolve'].map((name) => {
      const callback = callbacks[name];
      if (typeof callback !== 'function') return [name, callback];
      return [name, (...args: unknown[]) => currentRealm() === realm && Reflect.apply(callback, hook, args)];
    });
    const hook = asyncHooks.createHook({ ...callbacks, ...Object.fromEntries(filteredCallbacks) });
    realm.onEnd(() => hook.disable());
    return hook;
  };
  return { ...asyncHooks, createHook };
}
