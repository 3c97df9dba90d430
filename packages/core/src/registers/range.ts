/** Range reads: scanning the local store, and merging the pages that a quorum returns. */
import { defined } from '../base/assert.ts';
import type { KeyPage } from './message.ts';
import { addToSession, type Operation, participantIds, type RangeScan, type Reply } from './operation.ts';
import type { RegistersContext } from './registers-context.ts';
import type { RegisterEntry, RegisterRequest } from './request.ts';
import { isSameVersion, laterVersion, type RegisterRules } from './rules.ts';
import { siblingValues } from './siblings.ts';
import type { Store } from './store.ts';
import { PAGE_BYTES, type Version } from './version.ts';

/** Reads one page of the local store. `through` is the page's last key, or null if no more keys follow. */
export function readPage(store: Store, prefix: string, afterKey: string | null, limit: number): KeyPage {
  const versions: Version[] = [];
  let lastKey: string | null = null;
  let [count, bytes] = [0, 0];
  for (const key of store.keys(prefix, afterKey)) {
    if (lastKey !== null && (count >= limit || bytes >= PAGE_BYTES)) return { versions, through: lastKey };
    const version = store.newestVersion(key);
    if (version !== null) versions.push(version);
    bytes += version?.value?.length ?? 0;
    count++;
    lastKey = key;
  }
  return { versions, through: null };
}

/** Scans the local store. `scannedVersions` holds every version that the scan read, including tombstones. */
export function scanLocal(
  store: Store,
  { prefix, limit, level }: { readonly prefix: string; readonly limit: number; readonly level: string },
): {
  readonly entries: readonly RegisterEntry[];
  readonly hasMore: boolean;
  readonly scannedVersions: readonly Version[];
} {
  const isCausal = level === 'causal';
  const entries: RegisterEntry[] = [];
  const scannedVersions: Version[] = [];
  for (const key of store.keys(prefix)) {
    const siblings = store.siblings(key, isCausal);
    const version = isCausal ? store.visibleVersion(key) : store.newestVersion(key);
    scannedVersions.push(...siblings, ...(version === null ? [] : [version]));
    for (const { tag, value } of siblingValues(siblings)) entries.push({ key, tag, value });
    if (version !== null && version.value !== null) entries.push({ key, tag: version.tag, value: version.value });
    if (entries.length > limit) return { entries: entries.slice(0, limit), hasMore: true, scannedVersions };
  }
  return { entries, hasMore: false, scannedVersions };
}

export interface MergedPage {
  /** The last key that all pages cover, or null if they cover the rest of the range. */
  readonly lastCoveredKey: string | null;
  /** The newest versions of the keys on which a majority agrees. */
  readonly agreed: readonly Version[];
  /** The newest versions of the keys on which no majority agrees. */
  readonly disputed: readonly Version[];
}

/**
 * Merges the pages from a quorum. A key that appears on no page does not exist. The first page is the local one; it
 * counts towards the quorum only if `ownQuorumWeight` is 1, which means that this member is a voter.
 */
export function mergePages(
  pages: readonly KeyPage[],
  ownQuorumWeight: 0 | 1,
  rules: RegisterRules,
  hasEnoughAgreement: (agreeingCount: number) => boolean,
): MergedPage {
  const pageEndKeys = rules.pagesEnd ? pages.flatMap((page) => page.through ?? []) : [];
  const lastCoveredKey = pageEndKeys.length === 0 ? null : pageEndKeys.reduce((a, b) => (a < b ? a : b));
  const byKey = new Map<string, (Version | null)[]>();
  for (const [i, { versions }] of pages.entries()) {
    for (const version of versions) {
      if (lastCoveredKey !== null && version.key > lastCoveredKey) continue;
      const versionByPage = byKey.get(version.key) ?? pages.map(() => null);
      versionByPage[i] = version;
      byKey.set(version.key, versionByPage);
    }
  }
  const [agreed, disputed]: [Version[], Version[]] = [[], []];
  for (const versionByPage of byKey.values()) {
    const newest = versionByPage.reduce((a, b) => laterVersion(rules, a, b));
    const agreeingCount = versionByPage
      .slice(1 - ownQuorumWeight)
      .filter((version) => isSameVersion(rules, version, newest)).length;
    if (newest !== null) (hasEnoughAgreement(agreeingCount) ? agreed : disputed).push(newest);
  }
  return { lastCoveredKey, agreed, disputed };
}

// ── strong range reads ────────────────────────────────────────────────────────────────────────────────────

type RangeRequest = Extract<RegisterRequest, { type: 'range' }>;

/** What a strong range read needs from the coordinator. */
export interface CoordinatorCallbacks {
  /** Requests the next page from the voters. */
  readonly requestPage: (range: Operation) => void;
  /** Starts a strong read of one key, which ends with `onKeyRead`. */
  readonly readKey: (range: Operation, newest: Version) => void;
  readonly isMajority: (range: Operation, agreeingCount: number) => boolean;
  readonly respond: (
    range: Operation,
    entries: readonly RegisterEntry[],
    hasMore: boolean,
    participants: readonly number[],
  ) => void;
}

/**
 * Serves range reads at the `strong` consistency level, page by page. If a majority agrees on a key's version, that
 * version is returned directly. Every other key gets its own quorum read. The next page is requested once all keys of
 * the current page have been read.
 */
export class StrongRanges {
  readonly #context: RegistersContext;
  readonly #coordinator: CoordinatorCallbacks;

  constructor(context: RegistersContext, coordinator: CoordinatorCallbacks) {
    this.#context = context;
    this.#coordinator = coordinator;
  }

  begin(range: Operation): void {
    range.rangeScan = { afterKey: null, pageEndKey: null, entries: [], pendingReads: 0, participants: [] };
    this.#coordinator.requestPage(range);
  }

  /** Called when a majority has sent its pages. */
  onPages(range: Operation, request: RangeRequest, replies: readonly Reply[]): void {
    const { store, rules, limits } = this.#context;
    const scan = requireScan(range);
    const localPage = readPage(store, request.prefix, scan.afterKey, limits.pageKeys);
    const peerPages = replies.flatMap(({ page }) => (page === null ? [] : [page]));
    // Ignore the peers' versions that this member has already garbage-collected.
    const isUncollected = (version: Version): boolean => !store.wasCollected(version);
    const pages = [
      localPage,
      ...peerPages.map(({ versions, through }) => ({ versions: versions.filter(isUncollected), through })),
    ];
    const hasEnoughAgreement = (agreeingCount: number) =>
      !rules.confirmsRanges || this.#coordinator.isMajority(range, agreeingCount);
    const { lastCoveredKey, agreed, disputed } = mergePages(
      pages,
      this.#context.ownQuorumWeight,
      rules,
      hasEnoughAgreement,
    );
    scan.pageEndKey = lastCoveredKey;
    scan.pendingReads = disputed.length;
    scan.participants = [...new Set([...scan.participants, ...participantIds(this.#context, replies)])].sort(
      (a, b) => a - b,
    );
    range.stage = 'gathering';
    for (const version of agreed) this.#addToResult(range, scan, version);
    if (disputed.length === 0) return this.#finishPage(range, request, scan);
    for (const version of disputed) this.#coordinator.readKey(range, version);
  }

  onKeyRead(range: Operation | undefined, version: Version): void {
    if (range?.stage !== 'gathering' || range.request.type !== 'range') return;
    const scan = requireScan(range);
    this.#addToResult(range, scan, version);
    scan.pendingReads--;
    if (scan.pendingReads === 0) this.#finishPage(range, range.request, scan);
  }

  #addToResult(range: Operation, { entries }: RangeScan, version: Version): void {
    addToSession(range, version);
    const { key, tag, value } = version;
    if (value !== null) entries.push({ key, tag, value });
  }

  #finishPage(range: Operation, { limit }: RangeRequest, scan: RangeScan): void {
    const { pageEndKey, entries, participants } = scan;
    if (pageEndKey === null || entries.length > limit) {
      entries.sort((a, b) => (a.key < b.key ? -1 : 1));
      return this.#coordinator.respond(range, entries.slice(0, limit), entries.length > limit, participants);
    }
    scan.afterKey = pageEndKey;
    this.#coordinator.requestPage(range);
  }
}

function requireScan({ rangeScan }: Operation): RangeScan {
  return defined(rangeScan ?? undefined, 'a strong range read has a scan in progress');
}
