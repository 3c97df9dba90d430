import { type BrowserRecipe, withBrowserRecipes } from '../connect/with-recipes.ts';
import { type Transport, TransportStore } from '../store/basic-store.ts';
import type { KeyRange } from '../store/keyspace.ts';
import type { BasicStore, Change, Store } from '../store/types.ts';
import { type Clock, systemClock } from '../support/clock.ts';
import { misuseError } from '../support/error.ts';
import { checkOptions } from '../support/options.ts';
import { Gateways } from '../transport/json/gateways.ts';
import { jsonCodecs } from '../transport/json/json.ts';
import type { ConnectOptions } from '../transport/remote/connect-options.ts';
import { toAddressList, waitForFirstConnection } from '../transport/remote/first-connection.ts';
import { RemoteTransport } from '../transport/remote/remote-transport.ts';

export type WebConnectOptions = Pick<ConnectOptions, 'signal' | 'timeout' | 'user' | 'prefix'>;

/** The subset of a store that works in browsers. `lease` always fails, as does `transact` with the `once` option. */
export type WebStore = BasicStore & Pick<Store, BrowserRecipe> & AsyncDisposable;

/**
 * Browsers open at most six HTTP/1.1 connections to a server. Each watch occupies a connection, and one must stay free
 * for other requests.
 */
const MAX_WATCHES = 5;

/** A clock whose `sleep` ignores the `isBackground` argument, because browser timers have no `unref`. */
const clock: Clock = { ...systemClock, sleep: (ms, signal) => systemClock.sleep(ms, signal) };

/**
 * Connects a web page to a Polder or etcd cluster through its JSON gateway. The members must allow the page's origin
 * (`--cors`).
 *
 * @param urls Member URLs such as `https://10.0.0.1:2379`, with a scheme and without credentials. The page fails over
 *   between these, and discovers no other members.
 * @param options Credentials and a key prefix. `timeout` and `signal` apply only to connecting.
 */
export async function connect(urls: string | readonly string[], options: WebConnectOptions = {}): Promise<WebStore> {
  checkOptions('connect', options, ['signal', 'timeout', 'user', 'prefix']);
  const { user, prefix } = options;
  const gateways = new Gateways(toAddressList(urls), user, clock);
  const store = new TransportStore(new BrowserTransport(gateways), prefix);
  await waitForFirstConnection(gateways, options);
  return withBrowserRecipes(store, clock);
}

class BrowserTransport extends RemoteTransport {
  #watchCount = 0;

  constructor(gateways: Gateways) {
    super({ clock, codecs: jsonCodecs, unaryConnections: gateways, streamConnections: gateways });
  }

  override watch(range: KeyRange, options: Parameters<Transport['watch']>[1]): AsyncIterable<Change> {
    return this.#limitWatches(super.watch(range, options));
  }

  /** Browsers throttle or freeze the timers of background pages, so keep-alives would be late. */
  async lease(): Promise<never> {
    throw misuseError('A web page cannot keep a lease alive, because browsers suspend background pages. Use a server.');
  }

  async *#limitWatches(changes: AsyncIterable<Change>): AsyncGenerator<Change, void, void> {
    if (this.#watchCount >= MAX_WATCHES) {
      throw misuseError(`A page can have at most ${MAX_WATCHES} watches. Use one watch on a span of several keys.`);
    }
    this.#watchCount++;
    try {
      yield* changes;
    } finally {
      this.#watchCount--;
    }
  }
}
