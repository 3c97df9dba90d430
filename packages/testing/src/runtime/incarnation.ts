import type { DiskResult } from '@polder/core';
import { assert, text, utf8 } from '@polder/core/base';
import {
  type Answer,
  addResponses,
  type Control,
  type Environment,
  type Json,
  type Process,
  REJECTED_CALL,
  type ResponseCounts,
  type Run,
  Violation,
} from '@polder/core/simulator';
import { type TracedIncarnation, Tracer } from '../tracer/tracer.ts';
import type { Host, Program, ProgramsOptions, UncaughtEvent } from './host.ts';
import { type MessageKinds } from './message-kinds.ts';

/** The status of a member that runs asynchronous code. */
export interface ProgramStatus {
  readonly member: number;
  /** Whether the member is the leader. */
  readonly leads: boolean;
  /** False while the member is being replaced after SIGTERM. */
  readonly ready?: boolean;
  /** The state that the program exposes, or null. */
  readonly state: Json;
}

interface Timer {
  readonly id: number;
  readonly atUs: number;
  readonly callback: () => void;
}

/** State shared by all incarnations in one run. */
export interface RunState {
  readonly kinds: MessageKinds;
  /** Whether the members schedule nothing but promises. */
  readonly onlyPromises: boolean;
  /** The number of idle event-loop iterations after which an event is over. */
  readonly turns: number;
  /** Returns the file and line of the program from which an error came, or null. */
  readonly whereOf: (error: Error) => string | null;
  /** The number of host calls so far. An event-loop iteration without a new call counts as idle. */
  hostCalls: number;
  /** The latest incarnation of each member, by member number. */
  readonly incarnations: Incarnation<never, never>[];
  /** Incarnations with pending tasks, in the order of their events. */
  readonly waiting: Incarnation<never, never>[];
  /** The incarnation whose code is running. */
  active: Incarnation<never, never> | null;
  /** Describes a host call that a member made outside any event, or is null. Such a call ends the run. */
  stray: string | null;
  /** The number of visits to each named coverage point. */
  readonly marks: Map<string, number>;
  /** Counts of the HTTP responses that clients received. Absent until the first response. */
  responses?: ResponseCounts;
  /** Traces the programs while a failure report is being recorded. The driver must call `tracer.end()`. */
  tracer?: Tracer;
}

const RANDOM_STREAM = 1;
/** V8 keeps arrays up to this size in its heap, where a copy is much cheaper than a view. */
const SMALL_BYTES = 64;
/** Limits the number of distinct coverage points, because reports list them all. */
const MAX_MARKS = 200;

/**
 * One incarnation of a member that runs asynchronous code. The simulation only queues events. The code itself runs
 * between two simulation steps, one event at a time, so that its promises can settle.
 */
export class Incarnation<Request, State> implements Process<ProgramStatus> {
  readonly #environment: Environment<Answer>;
  readonly #options: ProgramsOptions<Request, State>;
  readonly #shared: RunState;
  readonly #traced: TracedIncarnation;
  #program: Program<Request> | null = null;
  #hasEnded = false;
  #tasks: (() => void)[] = [];
  #timers = new Map<number, Timer>();
  #lastTimerId = 0;
  #lastToken = 0;
  /** The number of crash points (`Host.step` calls) passed in the current event. */
  #crashPointCount = 0;
  readonly #diskCallbacks = new Map<number, (result: DiskResult) => void>();
  #answers: { readonly id: number; readonly answer: Answer }[] = [];
  #failure: { readonly error: unknown; readonly rule: string } | null = null;
  #stopError: Error | null = null;
  /** Set together with `#stopError` if an injected fault ended this incarnation. `power` is true for a power loss. */
  #interruption: { readonly power: boolean } | null = null;

  constructor(environment: Environment<Answer>, options: ProgramsOptions<Request, State>, shared: RunState) {
    this.#environment = environment;
    this.#options = options;
    this.#shared = shared;
    const hostname = options.hostname?.(environment.member);
    this.#traced = {
      name: `member ${environment.member}${hostname === undefined ? '' : ` (${hostname})`}`,
      report: (activity) => {
        if (!this.#hasEnded && this.#stopError === null) environment.onActivity?.(activity);
      },
    };
  }

  // ── Called by the simulation, while promises cannot settle ──────────────────────────────────────────────────────

  start(): void {
    this.#tasks.push(() => {
      const startResult = this.#options.start(this.#createHost());
      if (!(startResult instanceof Promise)) this.#program = startResult;
      else void startResult.then((program) => (this.#program = program));
    });
  }

  /** The number of idle iterations of the event loop after which an event is over. */
  get turns(): number {
    return Math.max(this.#shared.turns, this.#program?.turns?.() ?? 0);
  }

  onFrame(from: number, frame: Uint8Array): void {
    this.#tasks.push(() => {
      if (this.#program === null) return;
      this.#environment.onActivity?.({ type: 'callback', name: 'onMessage', args: [from] });
      this.#program.onFrame(from, stripKind(frame));
    });
  }

  onDisk(token: number, result: DiskResult): void {
    this.#tasks.push(() => {
      const done = this.#diskCallbacks.get(token);
      this.#diskCallbacks.delete(token);
      done?.(result);
    });
  }

  onWake(): void {
    const nowUs = this.#environment.world.clock.monotonicUs();
    const due = [...this.#timers.values()].filter(({ atUs }) => atUs <= nowUs).sort((a, b) => a.atUs - b.atUs);
    for (const { id } of due) {
      this.#tasks.push(() => {
        const timer = this.#timers.get(id);
        this.#timers.delete(id);
        timer?.callback();
      });
    }
  }

  onRequest(id: number, request: Uint8Array): void {
    this.#tasks.push(() => {
      const operation = JSON.parse(text(request));
      this.#environment.onActivity?.({ type: 'callback', name: 'onOperation', args: [id, operation] });
      const { tracer } = this.#shared;
      tracer?.tasks.enterWith(tracer.newTask(id, true));
      if (this.#program === null) this.#answers.push({ id, answer: { completion: 'fail', value: 'starting' } });
      else this.#program.onOperation(id, operation);
    });
  }

  onControl(command: Control): void {
    const { type, graceMs } = command;
    if (type === 'terminate') this.#tasks.push(() => this.#program?.onTerminate?.(Number(graceMs)));
    else this.#tasks.push(() => this.#program?.onControl?.(command));
  }

  /** Queues this incarnation for the driver if it has pending tasks, and schedules its next wake-up. */
  turn(): void {
    if (this.#tasks.length > 0) this.#shared.waiting.push(this);
    this.#scheduleWakeUp();
  }

  status(): ProgramStatus {
    const state: Json = JSON.parse(JSON.stringify(this.#program?.state?.() ?? null));
    const leads = state !== null && (this.#options.leads?.(state as State) ?? false);
    return {
      member: this.#environment.member,
      leads,
      state,
      ...(this.#program?.isReady?.() === false && { ready: false }),
    };
  }

  stateBytes(): Uint8Array {
    return utf8(JSON.stringify(this.status().state));
  }

  save(): void {
    throw new Error('Asynchronous code cannot be saved.');
  }

  load(): void {
    this.save();
  }

  // ── Called by the driver, between two steps ─────────────────────────────────────────────────────────────────────

  /** Runs the next queued event. Returns false if there is none. */
  next(): boolean {
    const task = this.#hasEnded ? undefined : this.#tasks.shift();
    if (task === undefined) return false;
    this.#crashPointCount = 0;
    const { whereOf } = this.#options;
    if (whereOf !== undefined && this.#environment.isTold?.() === true) this.#shared.tracer ??= new Tracer(whereOf);
    try {
      if (this.#shared.tracer === undefined) task();
      else this.#shared.tracer.onEvent(this.#traced, task);
    } catch (error) {
      this.fail(error);
    }
    return true;
  }

  /** Records an unhandled error. Errors after `stop` are ignored. */
  fail(error: unknown, event: UncaughtEvent = 'uncaughtException'): void {
    if (this.#stopError !== null || this.#program?.onError?.(error, event) === true) return;
    this.#recordViolation(error, 'No crash');
  }

  #recordViolation(error: unknown, rule: string): void {
    if (this.#failure === null) this.#shared.tracer?.onThrown(error);
    this.#failure ??= { error, rule };
  }

  /** Applies the effects of the last event. Throws `Violation`. */
  flush(run: Run<never>): void {
    const { simulation } = run;
    const { member, answer, stop } = this.#environment;
    this.#shared.tracer?.onEventOver();
    if (this.#failure !== null) {
      const { error, rule } = this.#failure;
      const location = (error instanceof Error && this.#options.whereOf?.(error)) || null;
      const description = error instanceof Error ? `${error.name}: ${error.message}`.trimEnd() : String(error);
      throw new Violation(
        rule,
        `member ${member}: ${description}${location === null ? '' : ` (${location})`}`,
        simulation.nowUs,
        error,
      );
    }
    this.#environment.onActivity?.(null);
    const answers = this.#answers;
    this.#answers = [];
    for (const response of answers) answer(response.id, response.answer);
    this.#scheduleWakeUp();
    if (this.#stopError === null) return;
    if (this.#interruption !== null) return run.interrupt(member, this.#interruption.power);
    stop(this.#stopError);
    // If the machine outlives its process, this is not a power loss, so unsynced writes survive.
    simulation.crash(member, this.#program?.abandon === undefined);
  }

  /**
   * Simulates a process crash that the machine survives. Returns the kernel's frame handler, or null if the program has
   * none.
   */
  abandon(): ((from: number, frame: Uint8Array) => void) | null {
    const program = this.#program;
    if (program?.abandon === undefined) return null;
    program.abandon((to, frame, kind) => this.#send(to, frame, kind));
    return (from, frame) => program.onFrame(from, stripKind(frame));
  }

  /** Ends this incarnation. Its promises stay pending, and its calls have no effect. */
  end(): void {
    this.#hasEnded = true;
    this.#tasks = [];
    this.#timers.clear();
    this.#diskCallbacks.clear();
    this.#program?.end?.();
  }

  /**
   * If a fault is injected at this crash point, calls `onCrash` and `release`, and ends the incarnation by throwing.
   */
  #passCrashPoint(onCrash: () => void, release?: () => void): void {
    const interruption = this.#mayAct('used its disk')
      ? (this.#environment.files?.onStep(++this.#crashPointCount) ?? null)
      : null;
    if (interruption === null) return;
    onCrash();
    if (!interruption.power) release?.();
    this.#interruption = interruption;
    this.#stopError = new Error('The process has ended.');
    if (interruption.power) release?.();
    throw this.#stopError;
  }

  #mark(name: string): void {
    const { marks, tracer } = this.#shared;
    if (!marks.has(name) && marks.size === MAX_MARKS) {
      return this.fail(
        new RangeError(`a run marks at most ${MAX_MARKS} coverage points; leave values out of names such as "${name}"`),
      );
    }
    marks.set(name, (marks.get(name) ?? 0) + 1);
    tracer?.here()?.({ type: 'mark', name });
  }

  #scheduleWakeUp(): void {
    let nextUs = Number.POSITIVE_INFINITY;
    for (const { atUs } of this.#timers.values()) nextUs = Math.min(nextUs, atUs);
    this.#environment.world.clock.wakeAt(nextUs);
  }

  /**
   * Whether this incarnation may use its host now. Also detects code that was woken by something other than the
   * simulator.
   */
  #mayAct(action: string): boolean {
    if (this.#hasEnded || this.#stopError !== null) return false;
    this.#shared.hostCalls++;
    if (this.#shared.active === (this as Incarnation<never, never>)) return true;
    const message = `Member ${this.#environment.member} ${action} while it had no event to handle`;
    this.#shared.stray ??= `${message}, so it waits for something real or shares a promise with another member`;
    return false;
  }

  #send(to: number, frame: Uint8Array, kind = 'frame'): void {
    const tagged = new Uint8Array(1 + frame.length);
    tagged[0] = this.#shared.kinds.add(kind);
    tagged.set(frame, 1);
    this.#environment.world.network.send(to, tagged);
  }

  #createHost(): Host {
    const { member, members, world } = this.#environment;
    const { clock, random } = world;
    return {
      member,
      members,
      nowUs: () => clock.monotonicUs(),
      wallMs: () => clock.wallMs(),
      draw: (bound) => (this.#mayAct('drew a random number') ? random.below(RANDOM_STREAM, bound) : 0),
      setTimer: (afterUs, callback) => {
        assert(Number.isSafeInteger(afterUs) && afterUs >= 0, 'the timer delay must be a whole number of microseconds');
        const id = ++this.#lastTimerId;
        if (this.#mayAct('set a timer')) this.#timers.set(id, { id, atUs: clock.monotonicUs() + afterUs, callback });
        return () => this.#timers.delete(id);
      },
      send: (to, frame, kind) => {
        if (this.#mayAct('sent a message')) this.#send(to, frame, kind);
      },
      submit: (operation) =>
        new Promise((done) => {
          if (!this.#mayAct('used its disk')) return;
          if (operation.type === 'sync') {
            this.#shared.tracer?.here()?.({ type: 'file', action: 'begin to sync', path: operation.file });
          }
          const token = ++this.#lastToken;
          this.#diskCallbacks.set(token, done);
          world.disk.submit(token, operation);
        }),
      disk: () => {
        const { files } = this.#environment;
        if (files === undefined || !this.#mayAct('used its disk')) throw new Error('The member has no disk now.');
        return files;
      },
      step: (onCrash, release) => this.#passCrashPoint(onCrash, release),
      answer: (id, answer) => {
        if (!this.#mayAct('answered a client')) return;
        // Copy the value, so that later mutations by the program do not change the history.
        this.#answers.push({ id, answer: { ...answer, value: JSON.parse(JSON.stringify(answer.value ?? null)) } });
      },
      note: (activity) => {
        if (this.#mayAct('did something')) this.#environment.onActivity?.(activity);
      },
      here: () => this.#shared.tracer?.here() ?? null,
      mark: (name) => {
        if (!this.#hasEnded && this.#interruption === null) this.#mark(name);
      },
      countRejection: (apiName) => {
        const [{ marks }, name] = [this.#shared, REJECTED_CALL + apiName];
        // Half of the coverage points are reserved for the program.
        if (marks.has(name) || marks.size < MAX_MARKS / 2) marks.set(name, (marks.get(name) ?? 0) + 1);
      },
      countResponse: (route, status) => {
        this.#shared.responses = addResponses(this.#shared.responses ?? {}, { [route]: { [status]: 1 } });
      },
      fail: (error, rule) => (rule === undefined ? this.fail(error) : this.#recordViolation(error, rule)),
      stop: (error) => {
        if (this.#mayAct('stopped')) this.#stopError ??= error;
      },
    };
  }
}

/** Removes the leading byte, which holds the frame's kind. */
function stripKind(frame: Uint8Array): Uint8Array {
  return frame.length <= SMALL_BYTES ? frame.slice(1) : frame.subarray(1);
}
