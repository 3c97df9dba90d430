/**
 * `node:perf_hooks`, driven by the member's virtual clock. Code executes in zero virtual time, so the event loop always
 * appears idle and has no lag.
 */
import real from 'node:perf_hooks';
import type { Clock } from './clock.ts';
import { invalidTypeError, nodeError } from './errors.ts';
import { addMissingStubs, type Exports, stubMethods, withStubs } from './not-simulated.ts';

const PERFORMANCE_STUBS = stubMethods('performance', real.performance);

class PerformanceEntry {
  readonly name: string;
  readonly entryType: string;
  readonly startTime: number;
  readonly duration: number;
  readonly detail: unknown;

  constructor(name: string, entryType: string, startTime: number, duration: number, detail: unknown) {
    this.name = String(name);
    this.entryType = entryType;
    this.startTime = startTime;
    this.duration = duration;
    this.detail = detail ?? null;
  }

  toJSON(): object {
    return Object.fromEntries(Object.entries(this));
  }
}

class PerformanceMeasure extends PerformanceEntry {}

class PerformanceObserverEntryList {
  readonly #entries: readonly PerformanceEntry[];

  constructor(entries: readonly PerformanceEntry[]) {
    this.#entries = entries;
  }

  getEntries(): PerformanceEntry[] {
    return this.#entries.toSorted((a, b) => a.startTime - b.startTime);
  }

  getEntriesByType(type: string): PerformanceEntry[] {
    return this.getEntries().filter(({ entryType }) => entryType === type);
  }

  getEntriesByName(name: string, type?: string): PerformanceEntry[] {
    return (type === undefined ? this.getEntries() : this.getEntriesByType(type)).filter((each) => each.name === name);
  }
}

interface MeasureOptions {
  readonly start?: string | number | undefined;
  readonly end?: string | number | undefined;
  readonly duration?: number;
  readonly detail?: unknown;
}

interface ObserveOptions {
  readonly entryTypes?: readonly string[];
  readonly type?: string;
  readonly buffered?: boolean;
}

/** The performance entries of one process, and the callbacks that deliver new entries to its observers. */
interface Timeline {
  entries: PerformanceEntry[];
  readonly observers: Set<(entry: PerformanceEntry) => void>;
}

export function createPerfHooks(clock: Clock): Exports {
  const timeline: Timeline = { entries: [], observers: new Set() };
  class PerformanceMark extends PerformanceEntry {
    constructor(name: string, options?: { readonly startTime?: number; readonly detail?: unknown }) {
      super(name, 'mark', options?.startTime ?? clock.now(), 0, structuredClone(options?.detail));
    }
  }
  const eventLoopUtilization = (first?: { readonly idle: number }, second?: { readonly idle: number }) => {
    const idle = second ? (first?.idle ?? 0) - second.idle : clock.now() - (first?.idle ?? 0);
    return { idle, active: 0, utilization: 0 };
  };
  const timerify = createTimerify(clock, timeline);
  const timeOrigin = clock.timeOrigin;
  const startup = { nodeStart: 0, v8Start: 0, environment: 0, bootstrapComplete: 0, loopStart: 0, loopExit: -1 };
  const nodeTiming = Object.defineProperties(Object.assign(new PerformanceEntry('node', 'node', 0, 0, null), startup), {
    duration: { get: () => clock.now() },
    idleTime: { get: () => clock.now(), enumerable: true },
  });
  const performance = Object.assign(new EventTarget(), createUserTiming(clock, timeline, PerformanceMark), {
    ...{ eventLoopUtilization, nodeTiming, timeOrigin, timerify },
    now: () => clock.now(),
    toJSON: () => ({ nodeTiming, timeOrigin, eventLoopUtilization: eventLoopUtilization() }),
    // undici calls this for each request. Resource timings are discarded.
    markResourceTiming: () => {},
    clearResourceTimings: () => {},
    setResourceTimingBufferSize: () => {},
  });
  addMissingStubs('performance', performance, PERFORMANCE_STUBS);
  return withStubs('node:perf_hooks', {
    ...{ PerformanceEntry, PerformanceMark, PerformanceMeasure, PerformanceObserverEntryList },
    ...{ eventLoopUtilization, performance, timerify },
    PerformanceObserver: createObserverClass(clock, timeline),
    createHistogram: (options?: real.CreateHistogramOptions) => createHistogram(clock, options),
    monitorEventLoopDelay: (options?: { readonly resolution?: number }) =>
      createDelayMonitor(clock, options?.resolution),
  });
}

/** Creates a real histogram whose `recordDelta` reads the member's clock. */
function createHistogram(clock: Clock, options?: real.CreateHistogramOptions): real.RecordableHistogram {
  const histogram = real.createHistogram(options);
  let lastNs: bigint | null = null;
  const recordDelta = (): void => {
    const nowNs = clock.hrtimeBigint();
    if (lastNs !== null) histogram.record(Math.max(1, Number(nowNs - lastNs)));
    lastNs = nowNs;
  };
  const reset = (): void => {
    lastNs = null;
    Object.getPrototypeOf(histogram).reset.call(histogram);
  };
  return Object.assign(histogram, { recordDelta, reset });
}

function publish(timeline: Timeline, entry: PerformanceEntry): PerformanceEntry {
  if (entry.entryType !== 'function') timeline.entries.push(entry);
  for (const enqueue of timeline.observers) enqueue(entry);
  return entry;
}

function createUserTiming(
  clock: Clock,
  timeline: Timeline,
  Mark: new (name: string, options?: object) => PerformanceEntry,
) {
  const createEntryList = (): PerformanceObserverEntryList => new PerformanceObserverEntryList(timeline.entries);
  const createClear = (type: string) => (name?: string) => {
    timeline.entries = timeline.entries.filter((each) => each.entryType !== type || (name ?? each.name) !== each.name);
  };
  const resolveMark = (mark: string | number | undefined): number | undefined => {
    if (typeof mark !== 'string') return mark;
    const found = timeline.entries.findLast(({ entryType, name }) => entryType === 'mark' && name === mark);
    if (found === undefined) throw new DOMException(`The "${mark}" performance mark has not been set`, 'SyntaxError');
    return found.startTime;
  };
  return {
    mark: (name: string, options?: object) => publish(timeline, new Mark(name, options)),
    measure: (name: string, startOrOptions?: string | MeasureOptions, endMark?: string) => {
      const options: MeasureOptions =
        typeof startOrOptions === 'object' ? { ...startOrOptions } : { start: startOrOptions };
      const { duration, detail } = options;
      const explicitStart = resolveMark(options.start);
      const end =
        resolveMark(endMark ?? options.end) ??
        (explicitStart === undefined || duration === undefined ? clock.now() : explicitStart + duration);
      const start = explicitStart ?? (duration === undefined ? 0 : end - duration);
      return publish(timeline, new PerformanceMeasure(name, 'measure', start, end - start, structuredClone(detail)));
    },
    clearMarks: createClear('mark'),
    clearMeasures: createClear('measure'),
    getEntries: () => createEntryList().getEntries(),
    getEntriesByName: (name: string, type?: string) => createEntryList().getEntriesByName(name, type),
    getEntriesByType: (type: string) => createEntryList().getEntriesByType(type),
  };
}

function createTimerify(clock: Clock, timeline: Timeline) {
  return (fn: (...args: unknown[]) => unknown, options?: { readonly histogram?: real.RecordableHistogram }) => {
    if (typeof fn !== 'function') throw invalidTypeError('fn', 'of type function', fn);
    return function timerified(this: unknown, ...args: unknown[]): unknown {
      const start = clock.now();
      const finish = (): void => {
        options?.histogram?.record(Math.max(1, Math.ceil(1e6 * (clock.now() - start))));
        publish(timeline, new PerformanceEntry(fn.name, 'function', start, clock.now() - start, args));
      };
      const result = new.target === undefined ? fn.apply(this, args) : Reflect.construct(fn, args);
      if (result instanceof Promise) return result.finally(finish);
      finish();
      return result;
    };
  };
}

function createObserverClass(clock: Clock, timeline: Timeline) {
  return class PerformanceObserver {
    static readonly supportedEntryTypes = Reflect.get(real.PerformanceObserver, 'supportedEntryTypes');
    readonly #callback: (list: PerformanceObserverEntryList, observer: unknown) => void;
    #types: readonly unknown[] = [];
    #queue: PerformanceEntry[] = [];

    constructor(callback: () => void) {
      if (typeof callback !== 'function') throw invalidTypeError('callback', 'of type function', callback);
      this.#callback = callback;
    }

    observe({ entryTypes, type, buffered = false }: ObserveOptions = {}): void {
      if (entryTypes === undefined && type === undefined) {
        throw nodeError(
          'ERR_MISSING_ARGS',
          'The "options.entryTypes" and "options.type" arguments must be specified',
          TypeError,
        );
      }
      this.#types = entryTypes ?? [...this.#types, type];
      timeline.observers.add(this.#enqueue);
      if (buffered) for (const entry of timeline.entries) if (entry.entryType === type) this.#enqueue(entry);
    }

    disconnect(): void {
      timeline.observers.delete(this.#enqueue);
      this.#types = [];
      this.#queue = [];
    }

    takeRecords(): PerformanceEntry[] {
      return this.#queue.splice(0);
    }

    readonly #enqueue = (entry: PerformanceEntry): void => {
      if (!this.#types.includes(entry.entryType) || this.#queue.push(entry) > 1) return;
      clock.setImmediate(() => {
        if (this.#queue.length > 0) this.#callback(new PerformanceObserverEntryList(this.takeRecords()), this);
      });
    };
  };
}

/** Samples the event-loop delay with a timer, as Node does, so pausing the member shows up as a delay. */
function createDelayMonitor(clock: Clock, resolutionMs = 10): object {
  const histogram = real.createHistogram();
  let timer: unknown = null;
  const enable = (): boolean => {
    if (timer !== null) return false;
    let lastNs = clock.hrtimeBigint();
    const sample = (): void => {
      const nowNs = clock.hrtimeBigint();
      histogram.record(Math.max(1, Number(nowNs - lastNs)));
      lastNs = nowNs;
    };
    timer = clock.setInterval(sample, resolutionMs).unref();
    return true;
  };
  const disable = (): boolean => {
    const wasEnabled = timer !== null;
    clock.clearTimeout(timer);
    timer = null;
    return wasEnabled;
  };
  return Object.assign(histogram, { enable, disable, [Symbol.dispose]: disable });
}
