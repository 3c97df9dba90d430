/** Asks the members how they are, as long as somebody wants to know. */
import { PolderMember } from '@polder/client/polder';
import type { LiveState } from '@polder/lab/live-api.d.ts';
import { credentialsFor } from '../../cluster/credentials.ts';
import type { LocatedCluster } from '../../cluster/locate.ts';
import { fetchStatus, type MemberStatus } from '../../cluster/member-http.ts';
import { Leadership } from './leadership.ts';
import { type Counters, Load, parseCounters } from './load.ts';
import { followed, observe } from './observe.ts';
import { isWelcome } from './visitor.ts';

const EVERY_MS = 1_000;
/** Counters are 150 KB of text for each member, so they are read only in every fifth round. */
const COUNTERS_EVERY = 5;
/** On a busy machine, members that are well take their time. */
const STATUS_TIMEOUT_MS = 2_000;
const TIMEOUT_MS = 3_000;
/** Part of the answer of members that inject no faults. */
const NOT_BREAKABLE = 'not breakable';

export interface Watcher {
  /** Called about once a second. */
  readonly onState: (state: LiveState) => void;
  /** Called every few seconds while the members require a login. */
  readonly onLocked: () => void;
}

export class ClusterWatch {
  readonly #find: () => LocatedCluster;
  readonly #watchers = new Set<Watcher>();
  readonly #last = new Map<string, MemberStatus>();
  readonly #leadership = new Leadership();
  readonly #load = new Load();
  #located: LocatedCluster | null = null;
  #polling: AbortController | null = null;
  #wake = (): void => undefined;
  /** Only for clusters without a file that says so. */
  #isBreakable = false;

  /** `find` is called for each round, because members can join and leave. */
  constructor(find: () => LocatedCluster) {
    this.#find = find;
  }

  /** Returns a function that ends the watch. Polling ends with the last one. */
  watch(watcher: Watcher): () => void {
    this.#watchers.add(watcher);
    if (this.#polling === null) {
      this.#polling = new AbortController();
      void this.#poll(this.#polling.signal);
    }
    return () => {
      this.#watchers.delete(watcher);
      if (this.#watchers.size > 0) return;
      this.#polling?.abort();
      this.#polling = null;
      this.#wake();
    };
  }

  /** Asks at once, because somebody has just changed something. */
  hurry(): void {
    this.#wake();
  }

  async #poll(signal: AbortSignal): Promise<void> {
    this.#load.forget();
    for (let round = 0; !signal.aborted; round++) {
      const state = await this.#ask(round).catch(() => null);
      if (signal.aborted) return;
      if (state !== null) for (const { onState } of this.#watchers) onState(state);
      await new Promise<void>((resolve) => {
        const timer = setTimeout(resolve, EVERY_MS);
        this.#wake = () => {
          clearTimeout(timer);
          resolve();
        };
      });
    }
  }

  async #ask(round: number): Promise<LiveState> {
    const { located, isRunning } = this.#locate();
    const { local, members } = located;
    // Not awaited, because a member that hangs would delay all others. The second reading gives the first rates.
    if (isRunning && (round % COUNTERS_EVERY === 0 || round === 1))
      void this.#readSlowly(located).catch(() => undefined);
    const statuses = await Promise.all(
      members.map(async ({ url }) => (isRunning ? fetchStatus(url, STATUS_TIMEOUT_MS) : null)),
    );
    for (const [i, status] of statuses.entries()) {
      if (status !== null) this.#last.set(members[i]?.url ?? '', status);
    }
    const atMs = Date.now();
    const observed = observe(located, statuses, this.#last, (...pair) => this.#load.roundTripMs(...pair));
    const leader = followed(observed.members, observed.majority);
    this.#leadership.note(atMs, leader?.name ?? '', leader?.term ?? 0);
    const isBreakable = local?.file.breakable ?? this.#isBreakable;
    return {
      ...observed,
      atMs,
      may: { cut: isBreakable, stop: isBreakable && local !== null },
      load: this.#load.now,
      past: { reigns: this.#leadership.reigns, slowness: this.#load.slowness },
    };
  }

  /** A cluster that cannot be located any more has stopped. Its members are shown as down, whoever has their ports now. */
  #locate(): { readonly located: LocatedCluster; readonly isRunning: boolean } {
    try {
      this.#located = this.#find();
      return { located: this.#located, isRunning: true };
    } catch (error) {
      if (this.#located === null) throw error;
      return { located: this.#located, isRunning: false };
    }
  }

  async #readSlowly({ members }: LocatedCluster): Promise<void> {
    const counters = new Map<string, Counters>();
    const read = members.map(async ({ url }) => {
      const signal = AbortSignal.timeout(TIMEOUT_MS);
      const response = await nobodyAt(url).fetch('/metrics', { signal });
      counters.set(url, parseCounters(await response.text(), Date.now()));
    });
    await Promise.allSettled(read);
    this.#load.note(counters, Date.now());
    const [url] = counters.keys();
    if (url === undefined) return;
    this.#isBreakable = await isBreakable(url);
    const isOpen = await isWelcome(nobodyAt(url), AbortSignal.timeout(TIMEOUT_MS));
    if (!isOpen) for (const { onLocked } of this.#watchers) onLocked();
  }
}

/** An empty list of faults changes nothing. */
async function isBreakable(url: string): Promise<boolean> {
  const signal = AbortSignal.timeout(TIMEOUT_MS);
  const response = await nobodyAt(url).fetch('/polder/links', { json: '[]', signal });
  return response.ok || !(await response.text()).includes(NOT_BREAKABLE);
}

function nobodyAt(url: string): PolderMember {
  return new PolderMember(url, { tls: credentialsFor(url) });
}
