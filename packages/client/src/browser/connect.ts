import { type BrowserRecipe, withBrowserRecipes } from '../recipes/index.ts';
import { type Transport, TransportStore } from '../store/basic-store.ts';
import type { KeyRange } from '../store/keyspace.ts';
import type { BasicStore, Change, Store } from '../store/types.ts';
import { type Clock, systemClock } from '../support/clock.ts';
import { misused } from '../support/error.ts';
import { checkOptions } from '../support/options.ts';
import { Gateways } from '../transport/json/gateways.ts';
import { jsonMessages } from '../transport/json/json.ts';
import type { ConnectOptions } from '../transport/remote/connect-options.ts';
import { waitForFirstConnection } from '../transport/remote/first-connection.ts';
import { RemoteTransport } from '../transport/remote/remote-transport.ts';

export type WebConnectOptions = Pick<ConnectOptions, 'signal' | 'timeout' | 'user' | 'prefix'>;

/** A store as a web page can use it. `lease` always fails, and so does `transact` with `once`. */
export type WebStore = BasicStore & Pick<Store, BrowserRecipe> & AsyncDisposable;

/** Browsers open six connections to a server that speaks HTTP/1.1. Each watch takes one, and calls need one. */
const MAX_WATCHES = 5;

/** Browsers have no processes that a timer could keep alive. */
const clock: Clock = { ...systemClock, sleep: (ms, signal) => systemClock.sleep(ms, signal) };

/**
 * Connects a web page to a cluster of Polder or of etcd, through its JSON gateway. `urls`: of members, such as
 * `https://10.0.0.1:2379`. The members must allow the page's origin (`--cors`).
 */
export async function connect(urls: readonly string[], options: WebConnectOptions = {}): Promise<WebStore> {
  checkOptions('connect', options, ['signal', 'timeout', 'user', 'prefix']);
  const { user, prefix } = options;
  const gateways = new Gateways(urls, user, clock);
  const store = new TransportStore(new BrowserTransport(gateways), prefix);
  await waitForFirstConnection(gateways, options);
  return withBrowserRecipes(store, clock);
}

class BrowserTransport extends RemoteTransport {
  #watches = 0;

  constructor(gateways: Gateways) {
    super({ clock, messages: jsonMessages, members: gateways, streams: gateways });
  }

  override watch(range: KeyRange, options: Parameters<Transport['watch']>[1]): AsyncIterable<Change> {
    return this.#limitWatches(super.watch(range, options));
  }

  /** Browsers slow down the timers of pages that nobody looks at, and freeze some of them. */
  async lease(): Promise<never> {
    throw misused(
      'A web page cannot keep a lease, because browsers stop pages in the background. Use a server for it.',
    );
  }

  async *#limitWatches(changes: AsyncIterable<Change>): AsyncGenerator<Change, void, void> {
    if (this.#watches >= MAX_WATCHES) {
      throw misused(`A page can have ${MAX_WATCHES} watches. Watch a span that has several keys in it.`);
    }
    this.#watches++;
    try {
      yield* changes;
    } finally {
      this.#watches--;
    }
  }
}
