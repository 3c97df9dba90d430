/**
 * Decides when the next page of a pull is requested. A few pages may wait for the disk at once. A long catch-up uses one
 * peer at a time, because the others would send the same versions. The periodic pulls continue, so nothing here can stall.
 */
import { type FieldSerializer, json, map, SerializableState, varint } from '../consensus/codecs.ts';
import type { RegistersContext } from './registers-context.ts';
import { PAGE_BYTES, sizeOfVersion, type Version } from './version.ts';

const MAX_UNSYNCED_PAGES = 3;
/** A peer replaces the source if its page is this many times as full, as it is over a wider link. */
const TAKEOVER_FACTOR = 2;
const NO_SOURCE = { peer: 0, untilUs: 0, fullness: 0 };

interface Pull {
  /** The number of its pages that are being logged. */
  unsyncedPages: number;
  /** Why its next page has not been requested: the disk is behind, or another peer is the source. */
  waitsFor: 'disk' | 'source' | null;
}

export class PullPacing extends SerializableState {
  readonly #context: RegistersContext;
  #pulls = new Map<number, Pull>();
  /** The peer that is sending versions, and how full its last page was. It stays the only source unless it falls silent. */
  #source = NO_SOURCE;

  constructor(context: RegistersContext) {
    super();
    this.#context = context;
  }

  /** Returns whether to request the peer's next page now. */
  onPage(peer: number, page: { versions: readonly Version[]; isLast: boolean; isLogged: boolean }): boolean {
    const { now, timing, limits } = this.#context;
    const pull = this.#pulls.get(peer) ?? { unsyncedPages: 0, waitsFor: null };
    this.#pulls.set(peer, pull);
    if (page.isLogged) pull.unsyncedPages++;
    pull.waitsFor = null;
    if (page.isLast) return false;
    const bytes = page.versions.reduce((sum, version) => sum + sizeOfVersion(version), 0);
    const fullness = Math.min(1, Math.max(page.versions.length / limits.pageVersions, bytes / PAGE_BYTES));
    const hasOtherSource = this.#source.peer !== peer && this.#source.untilUs > now.monotonicUs;
    if (hasOtherSource && fullness <= TAKEOVER_FACTOR * this.#source.fullness) pull.waitsFor = 'source';
    else if (pull.unsyncedPages >= MAX_UNSYNCED_PAGES) pull.waitsFor = 'disk';
    if (pull.waitsFor !== 'source' && fullness > 0)
      this.#source = { peer, untilUs: now.monotonicUs + timing.exchangeUs, fullness };
    return pull.waitsFor === null;
  }

  /** Returns the peers whose next page is to be requested now. */
  onPageDurable(peer: number, isLast: boolean): number[] {
    const own = this.#pulls.get(peer);
    if (own !== undefined) own.unsyncedPages--;
    if (isLast && this.#source.peer === peer) this.#source = NO_SOURCE;
    const resumed = [...this.#pulls].filter(([id, { waitsFor }]) =>
      waitsFor === 'disk' ? id === peer : waitsFor === 'source' && isLast,
    );
    for (const [, pull] of resumed) pull.waitsFor = null;
    return resumed.map(([id]) => id).filter((id) => this.#context.peers.includes(id));
  }

  serializeFields(field: FieldSerializer): void {
    this.#pulls = field(map(varint, json<Pull>()), this.#pulls);
    this.#source = field(json(), this.#source);
  }
}
