/** Reads and writes sessions in the registers. docs/guides/sessions.md has the promises, and layout.ts the keys. */
import type { RegisterResult, RegisterSession, Registers } from '../store/register-types.ts';
import type { Duration } from '../store/types.ts';
import { ClientError } from '../support/error.ts';
import { type Assignments, groupSessions, type Save, StoredSession, sessionPrefix, type Touch } from './layout.ts';
import { listObjects, mergeSession, type ObjectsByPath } from './merge.ts';

/** A save is kept for this many times its `ttl`, so that only an occasional touch has to copy it. */
const RETENTION_FACTOR = 2;
/** A touch copies a save that would be kept for less than this many times its `ttl`. The excess covers clock skew. */
const MIN_RETENTION_FACTOR = 1.25;
/** A revocation outlasts the session by this much, which covers clock skew and requests in flight. */
const REVOCATION_MARGIN_MS = 60_000;
/** A touch extends a session by this share of its `ttl` more than asked, so that the next ones need no write. */
const TOUCH_SLACK = { share: 0.05, maxMs: 60_000 };
const PARALLEL_REVOCATIONS = 32;
const WRITE_OPTIONS = { level: 'eventual', copies: 'majority', degradeTo: 'eventual' } as const;

export type SessionOperation = 'get' | 'set' | 'touch' | 'destroy' | 'all' | 'ids' | 'length' | 'clear';

/** What a request knew when it last read or saved its session. */
export interface Origin extends Pick<Save, 'version' | 'finalMs'> {
  readonly id: string;
  readonly endsAtMs: number;
  /** The session as the request had it. What differs from this at the next save is the request's change. */
  readonly ownJson: string;
  /** The session as it was stored. After a save, it may have changes of others, which the request does not see. */
  readonly storedJson: string;
  readonly objects: ObjectsByPath;
  /** The saves that have assigned `objects`, and those of `storedJson`. */
  readonly ownAssignments: Assignments | undefined;
  readonly storedAssignments: Assignments | undefined;
}

/** A session as a request passes it. */
export interface OwnSession {
  /** A copy through JSON. */
  readonly data: object;
  readonly objects: ObjectsByPath;
}

export interface SessionSettings {
  readonly prefix: string;
  readonly maxLifetimeMs: number;
  readonly timeout: Duration | undefined;
}

/** One call of the store. */
export class SessionCall {
  /** Whether any of its requests was served without a majority. */
  isDegraded = false;
  /** Whether a write was degraded after a read that was not. Another member may still have a majority. */
  hasLostMajority = false;
  /** The sessions whose revocation has reached no majority, or has found no space. */
  readonly unsafeLogouts: string[] = [];
  readonly #registers: Registers;
  /** Its token orders the call's writes after what the call has read, even at a member with a slower clock. */
  #lazySession: RegisterSession | undefined;
  readonly #settings: SessionSettings;
  readonly #note = ({ isDegraded }: RegisterResult): void => {
    this.isDegraded ||= isDegraded;
  };

  constructor(registers: Registers, settings: SessionSettings) {
    this.#registers = registers;
    this.#settings = settings;
  }

  get #session(): RegisterSession {
    return (this.#lazySession ??= this.#registers.session());
  }

  /** A call that only reads needs no token, and saves its cost. */
  async load(id: string, isReadOnly = false): Promise<StoredSession> {
    const source = isReadOnly ? this.#registers : this.#session;
    for await (const stored of this.#list(source, sessionPrefix(this.#settings.prefix, id))) return stored;
    return new StoredSession(id);
  }

  /** Yields the sessions that have not ended. */
  async *listLive(): AsyncGenerator<StoredSession> {
    for await (const stored of this.#list(this.#registers, this.#settings.prefix))
      if (stored.endsAtMs > Date.now()) yield stored;
  }

  /**
   * Saves what has changed since `origin`, or all of `own` without one. Returns null, and writes nothing, if the session
   * was destroyed or has reached its final deadline.
   */
  async save(
    id: string,
    own: OwnSession,
    getTtlMs: (data: object) => number,
    origin: Origin | undefined,
  ): Promise<Origin | null> {
    const { save: previous, isRevoked, keptUntilMs: othersKeptUntilMs, lastVersion } = await this.load(id);
    const nowMs = Date.now();
    const finalMs = Math.min(previous?.finalMs ?? nowMs + this.#settings.maxLifetimeMs, origin?.finalMs ?? Infinity);
    if (isRevoked || finalMs <= nowMs) return null;
    const version = Math.max(nowMs, lastVersion + 1);
    const stored = origin === undefined ? previous : chooseLatest(origin, previous);
    const data = origin === undefined || stored === null ? own.data : applyChanges(own, origin, stored);
    const assignedPaths = stored === null ? [] : [...own.objects.keys()].filter((path) => !isKept(own, origin, path));
    const assigned = Object.fromEntries(assignedPaths.map((path) => [path, version]));
    const assignments = pruneAssignments({ ...stored?.assignments, ...assigned }, data);
    const ttlMs = getTtlMs(data);
    // The save must outlive the older ones, also a copy that a concurrent touch is writing.
    const keptUntilMs = Math.max(othersKeptUntilMs, retainUntilMs(Math.max(ttlMs, previous?.ttlMs ?? 0), nowMs));
    const save: Save = { version, ttlMs, endsAtMs: nowMs + ttlMs, finalMs, keptUntilMs, data, assignments };
    await this.#write(id, 'saved', save, keptUntilMs - nowMs);
    return {
      id,
      version,
      finalMs,
      endsAtMs: save.endsAtMs,
      ownJson: JSON.stringify(own.data),
      storedJson: JSON.stringify(data),
      objects: own.objects,
      ownAssignments: { ...origin?.ownAssignments, ...assigned },
      storedAssignments: assignments,
    };
  }

  async touch(id: string, requestedTtlMs: number, origin: Origin | undefined): Promise<void> {
    const slackMs = Math.floor(Math.min(TOUCH_SLACK.share * requestedTtlMs, TOUCH_SLACK.maxMs));
    const excessMs =
      origin === undefined ? -1 : origin.endsAtMs - Math.min(Date.now() + requestedTtlMs, origin.finalMs);
    if (excessMs >= 0 && excessMs <= slackMs) return;
    const { save, endsAtMs } = await this.load(id);
    const nowMs = Date.now();
    if (save === null || endsAtMs <= nowMs) return;
    // A request that has missed a save has an old cookie.
    const isCurrent = origin === undefined || (origin.version === save.version && origin.ownJson === origin.storedJson);
    const ttlMs = isCurrent ? requestedTtlMs + slackMs : save.ttlMs;
    let { keptUntilMs } = save;
    if (keptUntilMs < nowMs + MIN_RETENTION_FACTOR * ttlMs) {
      keptUntilMs = retainUntilMs(ttlMs, nowMs);
      await this.#write(id, `copy/${save.version}`, { ...save, ttlMs, keptUntilMs }, keptUntilMs - nowMs);
    }
    const touch: Touch = { version: save.version, atMs: nowMs, ttlMs };
    await this.#write(id, 'touched', touch, keptUntilMs - nowMs);
  }

  async revoke({ id, save, keys }: StoredSession): Promise<void> {
    // Another process may have a longer `maxLifetime`.
    const lastsMs = Math.max(this.#settings.maxLifetimeMs, (save?.finalMs ?? 0) - Date.now());
    try {
      await this.#write(id, 'revoked', true, lastsMs + REVOCATION_MARGIN_MS);
      if (this.isDegraded) this.unsafeLogouts.push(id);
    } catch (error) {
      if (!(error instanceof ClientError && error.code === 'NoSpace')) throw error;
      // A full store still deletes, and rejects the save of a slow request for as long as it stays full.
      this.unsafeLogouts.push(id);
      const options = { ...WRITE_OPTIONS, timeout: this.#settings.timeout };
      for (const key of keys) this.#note(await this.#session.delete(key, options));
      return;
    }
    // These only free memory sooner, so a failure does not fail the logout.
    await Promise.allSettled(keys.map((key) => this.#registers.delete(key, { timeout: this.#settings.timeout })));
  }

  /** Also revokes the sessions that have just ended, because a slow request could save them again. */
  async revokeAll(): Promise<void> {
    const batch: StoredSession[] = [];
    const flush = (): Promise<unknown> => Promise.all(batch.splice(0).map((stored) => this.revoke(stored)));
    for await (const stored of this.#list(this.#registers, this.#settings.prefix))
      if (!stored.isRevoked && batch.push(stored) === PARALLEL_REVOCATIONS) await flush();
    await flush();
  }

  #list(source: Registers | RegisterSession, prefix: string): AsyncGenerator<StoredSession> {
    const { timeout, prefix: storePrefix } = this.#settings;
    const options = { level: 'strong', degradeTo: 'eventual', timeout, onPage: this.#note } as const;
    return groupSessions(storePrefix, source.entries({ prefix }, options));
  }

  async #write(id: string, name: string, value: unknown, ttlMs: number): Promise<void> {
    const { timeout, prefix } = this.#settings;
    const options = { ...WRITE_OPTIONS, timeout };
    const key = sessionPrefix(prefix, id) + name;
    const result = await this.#session.write(key, JSON.stringify(value), { ...options, ttl: Math.max(1, ttlMs) });
    this.hasLostMajority ||= result.isDegraded && !this.isDegraded;
    this.#note(result);
  }
}

type Content = Pick<Save, 'data' | 'assignments'>;

/** Without a majority, the member may lack the save that the request knows. */
function chooseLatest(origin: Origin, latest: Save | null): Content {
  if (latest !== null && latest.version >= origin.version) return latest;
  return { data: JSON.parse(origin.storedJson), assignments: origin.storedAssignments };
}

function isKept({ objects }: OwnSession, origin: Origin | undefined, path: string): boolean {
  return objects.has(path) && objects.get(path) === origin?.objects.get(path);
}

function applyChanges(own: OwnSession, origin: Origin, { data, assignments }: Content): object {
  type Fields = Record<string, unknown>;
  return mergeSession(JSON.parse(origin.ownJson), own.data as Fields, data as Fields, {
    isKept: (path) => isKept(own, origin, path),
    isReplaced: (path) => assignments?.[path] !== origin.ownAssignments?.[path],
  });
}

/** Forgets the objects that the session no longer has. */
function pruneAssignments(assignments: Assignments, data: object): Assignments | undefined {
  const objects = listObjects(data);
  const entries = Object.entries(assignments).filter(([path]) => objects.has(path));
  return entries.length === 0 ? undefined : Object.fromEntries(entries);
}

function retainUntilMs(ttlMs: number, nowMs: number): number {
  return nowMs + RETENTION_FACTOR * ttlMs;
}
