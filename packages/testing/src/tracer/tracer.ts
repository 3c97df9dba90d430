/**
 * Watches the programs of a run whose story is told: what they do, at which line, and for which client. It exists only in
 * such runs. It schedules nothing and draws no random number, so the run stays the same.
 */
import { AsyncLocalStorage } from 'node:async_hooks';
import { promiseHooks } from 'node:v8';
import type { Activity, Deed, SourceLine } from '@polder/core/simulator';
import { RedisTalk } from '../databases/redis/story.ts';
import type { Did } from '../runtime/host.ts';
import { watchHttp } from './http.ts';
import { type Found, Lines } from './source-lines.ts';

type AnyDeed = Deed<string | Uint8Array>;

/** Work that belongs together, across `await` and timers: a client's operation, a request, a start. */
export interface Strand {
  /** The ID of the operation for which the work is done, or -1. */
  readonly operation: number;
  /** Whether it is the code of a client, and not that of the program. */
  readonly byClient: boolean;
  /** The number of its last deed, or -1. */
  last: number;
  /** Where it was last seen in the program. */
  lines: readonly SourceLine[];
  /** Functions that tell messages which have begun to arrive. They are called before the next deed. */
  readonly arriving: (() => void)[];
  /** Whether it began with an answer of PostgreSQL. What it sends may be the statement of another that waited in a pool. */
  isBorrowed?: boolean;
  /** Set while PostgreSQL runs statements that a borrowed strand has sent. It collects them. */
  orphans?: Orphan[];
}

/** A life of a member, as far as the witness needs it. */
export interface Witnessed {
  /** What stories call the member. */
  readonly name: string;
  readonly tell: (activity: Activity) => void;
}

/** A place in a program at which something began. */
export interface Spot {
  readonly life: Witnessed;
  readonly strand: Strand;
  readonly lines: readonly SourceLine[];
}

/** Where the program was when a promise was created, and when it settled. */
interface Promised {
  readonly strand: Strand;
  readonly lines: readonly SourceLine[];
  /** The callers of the function that made this promise follow another. They are on no stack when it goes on. */
  readonly callers: readonly SourceLine[];
  /** The promise that this one follows, unless the program itself made it follow. */
  readonly parent: Promised | undefined;
  settledAt?: readonly SourceLine[];
}

/** What was written to a socket. */
interface Written {
  /** Where its bytes begin and end on the route. */
  readonly from: number;
  readonly to: number;
  readonly number: number;
  readonly operation: number;
  readonly lines: readonly SourceLine[];
  readonly isBorrowed: boolean;
}

interface Orphan {
  readonly number: number;
  readonly statement: string;
}

export class Witness {
  readonly strands = new AsyncLocalStorage<Strand>();
  readonly #lines: Lines;
  readonly #stops: (() => void)[];
  /** The life that handles an event now. */
  #life: Witnessed | null = null;
  /** The strand of code that runs without one, during the present event. */
  #loose = this.newStrand();
  #deeds = 0;
  /** Tells the timer of a package that began the present event. It matters only if the program then does something. */
  #tellTimer: (() => void) | null = null;
  /** What was written to each route, oldest first. Datagrams stand under their content. */
  readonly #written = new Map<string, Written[]>();
  /** Both routes of each connection to PostgreSQL. Its server tells the statements, so their bytes are not told. */
  readonly #silent = new Map<string, 'to server' | 'from server'>();
  /** For each life, the deed behind the last bytes that it has received silently. Its next deed follows that one. */
  readonly #heard = new Map<Witnessed, number>();
  /** The last deed of each life. */
  readonly #latest = new Map<Witnessed, number>();
  readonly #redis = new RedisTalk();
  readonly #promises = new WeakMap<object, Promised>();
  /** Where the program was before the reaction to a promise that runs now; null outside of reactions. */
  #continued: readonly SourceLine[] | null = null;
  #callers: readonly SourceLine[] = [];
  /** Statements of unknown senders, by the route on which their answers arrive. */
  readonly #orphans = new Map<string, Orphan[]>();
  /** The answer that is being read, with those statements, and the last promise that it has settled. */
  #answer: { readonly strand: Strand; readonly orphans: Orphan[]; waiter?: Promised } | null = null;

  constructor(whereOf: (error: Error) => string | null) {
    this.#lines = new Lines(whereOf);
    this.#stops = [watchHttp(this), this.#watchPromises()];
  }

  /**
   * Carries lines along promises, because the program is often not on the stack: `fetch` awaits before it sends, and
   * Fastify answers after the program's function has returned.
   */
  #watchPromises(): () => void {
    return promiseHooks.createHook({
      init: (promise, parent) => {
        const spot = this.spot();
        if (spot === null) return;
        const { strand, lines, isRunning } = spot;
        const callers = isRunning ? lines.slice(1) : [];
        this.#promises.set(promise, {
          strand,
          lines,
          callers,
          parent: isRunning ? undefined : this.#promises.get(parent),
        });
      },
      settled: (promise) => {
        const [spot, promised] = [this.spot(), this.#promises.get(promise)];
        if (promised !== undefined && spot?.isRunning === true) promised.settledAt = spot.lines;
        const answer = this.#answer;
        if (
          promised !== undefined &&
          answer !== null &&
          spot?.strand === answer.strand &&
          promised.strand !== answer.strand
        )
          answer.waiter = promised;
      },
      before: (promise) => {
        const promised = this.#promises.get(promise);
        this.#continued = promised?.parent?.settledAt ?? promised?.lines ?? [];
        this.#callers = promised?.callers ?? [];
      },
      after: () => this.#leaveReaction(),
    }) as () => void;
  }

  #leaveReaction(): void {
    this.#continued = null;
    this.#callers = [];
  }

  newStrand(operation = -1, byClient = false): Strand {
    return { operation, byClient, last: -1, lines: [], arriving: [] };
  }

  /** Call it when the run is over. */
  end(): void {
    for (const stop of this.#stops.splice(0)) stop();
    this.strands.disable();
  }

  /** Runs the task with which an event begins. The event lasts until `onEventOver`. */
  onEvent(life: Witnessed, task: () => void): void {
    this.#life = life;
    // The driver's own promise has brought the event here.
    this.#leaveReaction();
    this.#loose = this.newStrand();
    this.strands.run(this.#loose, task);
  }

  onEventOver(): void {
    this.#attributeAnswer();
    this.#life = null;
    this.#tellTimer = null;
  }

  /** A statement belongs to whoever waits for its answer. A pool first serves the next in its queue, so the last one counts. */
  #attributeAnswer(): void {
    const { orphans = [], waiter } = this.#answer ?? {};
    this.#answer = null;
    if (waiter === undefined) return;
    // Earlier ones were pipelined, or had callbacks. They stay with whoever sent them.
    for (const { number, statement } of orphans.splice(0).slice(-1)) {
      const lines = this.#lines.ofStatement(statement, waiter.lines);
      this.#life?.tell({ type: 'attributed', number, operation: waiter.strand.operation, lines });
    }
  }

  /** Returns where the program is now, or null outside of an event. */
  spot(): (Spot & Found) | null {
    if (this.#life === null) return null;
    const strand = this.strands.getStore() ?? this.#loose;
    const found = this.#lines.here(this.#callers);
    if (found.isRunning) strand.lines = found.lines;
    if (found.isRunning && this.#continued !== null) this.#continued = found.lines;
    const lines = [this.#continued ?? [], found.lines].find(({ length }) => length > 0) ?? strand.lines;
    return { ...found, life: this.#life, strand, lines };
  }

  /** See `Host.here`. */
  here(): Did | null {
    const spot = this.spot();
    if (spot === null) return null;
    return (deed) => {
      if (deed.type === 'timer') this.#onTimer(spot, spot.isDirect, deed);
      else if (deed.type === 'socket') this.#onSocket(spot, deed);
      else if (deed.type !== 'command') this.tell(spot, deed);
      else this.#onStatement(spot, deed);
    };
  }

  #onStatement(spot: Spot, deed: Extract<AnyDeed, { type: 'command' }>): void {
    const statement = Buffer.from(deed.data).toString();
    const number = this.tell({ ...spot, lines: this.#lines.ofStatement(statement, spot.lines) }, deed);
    spot.strand.orphans?.push({ number, statement });
  }

  /** Tells an error that nobody has caught. */
  onThrown(error: unknown): void {
    const spot = this.spot();
    const lines = error instanceof Error ? this.#lines.of(error).lines : [];
    const data = error instanceof Error ? `${error.name}: ${error.message}` : String(error);
    if (spot !== null) this.tell(lines.length > 0 ? { ...spot, lines } : spot, { type: 'throw', data });
  }

  /** Adds a deed to the story, and returns its number. `Report` of core explains the options. */
  tell({ life, strand, lines }: Spot, deed: AnyDeed, { sent = -1, isFollowed = false } = {}): number {
    const tellTimer = this.#tellTimer;
    this.#tellTimer = null;
    tellTimer?.();
    for (const tellArrival of strand.arriving.splice(0)) tellArrival();
    const { operation, byClient } = strand;
    const after = this.#heard.get(life) ?? strand.last;
    this.#heard.delete(life);
    strand.last = this.#deeds++;
    this.#latest.set(life, strand.last);
    life.tell({
      type: 'did',
      name: life.name,
      deed,
      lines,
      number: strand.last,
      after,
      sent,
      isFollowed,
      operation,
      byClient,
    });
    return strand.last;
  }

  #onTimer(spot: Spot, isDirect: boolean, deed: Extract<AnyDeed, { type: 'timer' }>): void {
    if (deed.action === 'expire') {
      spot.strand.lines = spot.lines;
      this.strands.enterWith(spot.strand);
    }
    if (isDirect && deed.isLimit !== true) this.tell(spot, deed);
    else if (deed.action === 'expire' && spot.lines.length > 0) this.#tellTimer = () => this.tell(spot, deed);
  }

  #onSocket(spot: Spot, deed: Extract<AnyDeed, { type: 'socket' }>): void {
    const data = Buffer.from(deed.data ?? '');
    const { action, route, offset = 0 } = deed;
    const key = route ?? data.toString('latin1');
    const all = this.#written.get(key) ?? [];
    if (action === 'send' && route !== undefined && isPostgresStartup(data)) {
      this.#silent.set(route, 'to server').set(reversed(route), 'from server');
      this.#orphans.set(reversed(route), []);
    }
    const silent = action === 'close' ? undefined : this.#silent.get(key);
    const told = silent === undefined ? this.#redis.told(deed) : null;
    if (action !== 'receive') {
      const { strand, lines, life } = spot;
      const number = told === null ? (this.#latest.get(life) ?? -1) : this.tell(spot, told);
      if (action !== 'send') return;
      const { operation, isBorrowed = false } = strand;
      all.push({ from: offset, to: offset + Math.max(data.length, 1), number, operation, lines, isBorrowed });
      this.#written.set(key, all);
      return;
    }
    const written = all.findLast(({ from, to }) => from <= offset && offset < to);
    // The code that reads a socket works for whoever wrote the data, not for whoever opened the socket.
    const strand = this.newStrand(written?.operation, spot.strand.byClient);
    this.strands.enterWith(strand);
    if (told !== null) this.tell({ life: spot.life, strand, lines: [] }, told, { sent: written?.number });
    else if (silent === 'from server') {
      this.#heard.set(spot.life, written?.number ?? -1);
      this.#attributeAnswer();
      this.#answer = { strand, orphans: this.#orphans.get(key) ?? [] };
      strand.isBorrowed = true;
    } else if (silent === 'to server') {
      Object.assign(strand, { last: written?.number ?? -1, lines: written?.lines ?? [] });
      if (written?.isBorrowed === true) strand.orphans = this.#orphans.get(reversed(key)) as Orphan[];
    }
  }
}

function reversed(route: string): string {
  return route.split(' ').reverse().join(' ');
}

/** Whether these bytes begin a connection to PostgreSQL: their length, and version 3 or a special request. */
function isPostgresStartup(data: Buffer): boolean {
  return data.length >= 8 && data.readUInt32BE(0) === data.length && [3, 1234].includes(data.readUInt16BE(4));
}
