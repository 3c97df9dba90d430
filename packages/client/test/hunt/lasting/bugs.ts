/** Injected bugs that show only while a condition lasts. Each is modelled on a bug that Polder had. */
import type { BasicStore, Entry, Store } from '../../../src/store/types.ts';
import type { Clock } from '../../../src/support/clock.ts';
import { toMilliseconds } from '../../../src/support/duration.ts';
import type { ClientBug } from '../bugs.ts';

const SOURCE = 'Polder’s changelog';
/** The constant that assumes a fast link and a prompt event loop. */
const FAST_MS = 1_000;

export const LASTING_BUGS: readonly ClientBug[] = [
  {
    id: 'client-permits-end-by-wall-clock',
    description: 'a process deletes the permits of others when its own wall clock says that their window is over',
    source: SOURCE,
    injection: {
      overrideStore: (store, _, clock) => ({
        rateLimit: (name, options) => ({
          take: async () => {
            const { entry } = await store.get(`ends/${name}`);
            // The margin keeps the bug from showing while the clocks agree.
            if (Number(entry?.text) + 600_000 < clock.wallMs()) await store.delete({ prefix: `rates/${name}/` });
            await store.rateLimit(name, options).take();
            void store.put(`ends/${name}`, String(clock.wallMs() + toMilliseconds(options.per, 'per')));
          },
        }),
      }),
    },
  },
  {
    id: 'client-permit-needs-a-fast-link',
    description: 'a permit is given up unless its reservation took less than a second',
    source: SOURCE,
    injection: {
      overrideStore: (store, _, clock) => ({
        rateLimit: (...input) => ({
          take: async () => {
            while (await isSlow(store, clock));
            await store.rateLimit(...input).take();
          },
        }),
      }),
    },
  },
  {
    id: 'client-slow-probe-is-an-outage',
    description: 'each slow probe counts as an outage, after which dead services stay listed',
    source: SOURCE,
    injection: { overrideStore: (store, _, clock) => ({ follow: (...input) => followWithGrace(store, clock, input) }) },
  },
];

async function isSlow(store: BasicStore, clock: Clock): Promise<boolean> {
  const startedMs = clock.monotonicMs();
  await store.get('probe');
  await store.get('probe');
  return clock.monotonicMs() - startedMs > FAST_MS;
}

async function* followWithGrace(
  store: Store,
  clock: Clock,
  input: Parameters<Store['follow']>,
): AsyncGenerator<ReadonlyMap<string, Entry>, void, void> {
  let listed: ReadonlyMap<string, Entry> = new Map();
  for await (const services of store.follow(...input)) {
    listed = (await isSlow(store, clock)) ? new Map([...listed, ...services]) : services;
    yield listed;
  }
}
