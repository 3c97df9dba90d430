/**
 * Adds vector clocks to a Node service. The service's incoming and outgoing requests carry the clock and are logged.
 * Code that runs while a request is being handled can log events without holding a reference to the service.
 */

import { AsyncLocalStorage } from 'node:async_hooks';
import type { EventEmitter } from 'node:events';
import type { IncomingHttpHeaders, RequestListener, ServerResponse } from 'node:http';
import {
  type EventDetails,
  EventRecorder,
  extractClock,
  injectClock,
  type LoggedEvent,
  type Propagation,
  type VectorClock,
} from '@polder/core/clocks';
import { checkEvent } from '@polder/core/clocks/internal';
import { PolderError } from '@polder/core/internal';
import { checkArgument, FUNCTION, fields, oneOf, WELL_FORMED_STRING } from '../base/arguments.ts';
import { EventFile } from './event-file.ts';

const OPTIONS_VALIDATOR = fields<CausalServiceOptions>(
  { process: WELL_FORMED_STRING, file: WELL_FORMED_STRING, propagation: oneOf('header', 'baggage') },
  'process',
  'file',
);

export interface CausalServiceOptions {
  /** Name of the process in the log. It must be unique for each start of the process; see `EventRecorderOptions`. */
  readonly process: string;
  /** Path of the log file, which must not exist yet. The log has ShiViz's format, and `polder trace` can read it. */
  readonly file: string;
  /** How outgoing requests carry the clock. Incoming requests may use either format. Default: `header`. */
  readonly propagation?: Propagation;
}

export interface CausalCounters {
  /** Number of received clocks that could not be parsed. Their messages are logged as having no clock. */
  readonly malformedClocks: number;
  /** Number of received clocks that refer to an earlier incarnation of this process. Such clocks are ignored. */
  readonly forgottenPasts: number;
  /** 1 if the log has ended because its clock exceeded the header's limit, and otherwise 0. */
  readonly oversizedClocks: number;
}

const currentService = new AsyncLocalStorage<CausalService>();

/**
 * Logs an event for the service whose request is being handled. Outside of a request it logs nothing and returns null.
 *
 * @param text The event's description in the log, such as `charges the card`.
 * @param details The key that the event accesses, for finding races, and JSON data to log with it.
 */
export function logEvent(text: string, details?: EventDetails): LoggedEvent | null {
  return currentService.getStore()?.log(text, details) ?? null;
}

/**
 * Calls `fetch` for the service whose request is being handled. Outside of a request it is the normal `fetch`.
 *
 * @param input The URL or request, as for the global `fetch`. Its method, host and path are logged, but not its query.
 * @param init The options of the global `fetch`. The service's vector clock is added to the headers.
 */
export function causalFetch(input: string | URL | Request, init?: RequestInit): Promise<Response> {
  const service = currentService.getStore();
  return service === undefined ? fetch(input, init) : service.fetch(input, init);
}

export class CausalService {
  readonly #recorder: EventRecorder;
  readonly #file: EventFile;
  readonly #propagation: Propagation;
  #failure: unknown = null;
  #malformedClocks = 0;
  #oversizedClocks = 0;
  #staleIncarnationClocks = 0;

  /**
   * Throws `InvalidProcessName`, `EventLogExists`, or a system error if the file cannot be opened.
   *
   * @param options The process's name, its log file, and the format of its clock headers.
   */
  constructor(options: CausalServiceOptions) {
    checkArgument(
      OPTIONS_VALIDATOR,
      options,
      'options',
      "new CausalService({ process: 'orders', file: 'orders.log' })",
    );
    this.#recorder = new EventRecorder({ process: options.process, sink: (event) => this.#file.append(event) });
    this.#file = new EventFile(options.file);
    this.#propagation = options.propagation ?? 'header';
  }

  get counters(): CausalCounters {
    return {
      malformedClocks: this.#malformedClocks,
      forgottenPasts: this.#staleIncarnationClocks,
      oversizedClocks: this.#oversizedClocks,
    };
  }

  /** The error that stopped logging, or null. After such an error, nothing is logged and no clocks are sent. */
  get failure(): unknown {
    return this.#failure;
  }

  /** Logs a local event. Returns null if the log has failed. */
  log(text: string, details?: EventDetails): LoggedEvent | null {
    // Validate outside `#tryRecord`: an invalid argument is the caller's error and must not stop logging.
    checkEvent(text, details);
    return this.#tryRecord(() => this.#recorder.local(text, details));
  }

  /** Makes `logEvent` and `causalFetch` use this service within `action`. Use it outside requests, as in timers. */
  run<Result>(action: () => Result): Result {
    checkArgument(FUNCTION, action, 'action', "service.run(() => logEvent('starts'))");
    return currentService.run(this, action);
  }

  /** Wraps the listener of `http.createServer` or of a framework. Query strings are not logged. */
  handle(listener: RequestListener): RequestListener {
    checkArgument(FUNCTION, listener, 'listener', 'createServer(service.handle(listener))');
    return (request, response) => {
      const name = `${request.method ?? 'GET'} ${(request.url ?? '/').split('?', 1)[0]}`;
      this.#recordReceive(request.headers, name);
      this.#injectClockOnWriteHead(response, name);
      // Node emits body events in the connection's async context, so rebind them to this service.
      for (const stream of [request, response] as EventEmitter[]) {
        const emit = stream.emit.bind(stream);
        stream.emit = (event: string | symbol, ...args: unknown[]) =>
          currentService.run(this, () => emit(event, ...args));
      }
      currentService.run(this, () => listener(request, response));
    };
  }

  /** Works like the global `fetch`, but sends this service's clock and merges the clock from the response headers. */
  async fetch(input: string | URL | Request, init: RequestInit = {}): Promise<Response> {
    const request = new Request(input, init);
    const { host, pathname } = new URL(request.url);
    const name = `${request.method} ${host}${pathname}`;
    const sendEvent = this.#tryRecord(() => this.#recorder.send(name));
    if (sendEvent !== null)
      for (const [header, value] of this.#clockHeaders(sendEvent.clock, request.headers))
        request.headers.set(header, value);
    const response = await fetch(request);
    this.#recordReceive(Object.fromEntries(response.headers), `${response.status} ${name}`);
    return response;
  }

  close(): void {
    this.#file.close();
  }

  #recordReceive(headers: IncomingHttpHeaders, text: string): void {
    this.#tryRecord(() => {
      let clock: VectorClock | null = null;
      try {
        clock = extractClock(headers);
        return this.#recorder.receive(clock, text);
      } catch (error) {
        if (!(error instanceof PolderError)) throw error;
        if (error.code === 'ForgottenPast') this.#staleIncarnationClocks++;
        else this.#malformedClocks++;
        return this.#recorder.receive(null, text);
      }
    });
  }

  /** Adds the clock header as late as possible: in `writeHead`, which Node calls implicitly if the handler does not. */
  #injectClockOnWriteHead(response: ServerResponse, name: string): void {
    const writeHead = response.writeHead.bind(response) as (...parameters: unknown[]) => ServerResponse;
    let isRecorded = false;
    response.writeHead = (...parameters: unknown[]) => {
      if (!isRecorded) {
        isRecorded = true;
        const status = typeof parameters[0] === 'number' ? parameters[0] : response.statusCode;
        const sendEvent = this.#tryRecord(() => this.#recorder.send(`${status} ${name}`));
        if (sendEvent !== null)
          for (const [header, value] of this.#clockHeaders(sendEvent.clock, new Headers()))
            response.setHeader(header, value);
      }
      // Once `setHeader` has been called, Node accepts a header list only as a flat array, not as pairs.
      return writeHead(
        ...parameters.map((each) => (Array.isArray(each) && Array.isArray(each[0]) ? each.flat() : each)),
      );
    };
  }

  /**
   * Returns the headers that carry the clock. If the clock is too large, the log ends, because it would go on to show
   * causes and their effects as concurrent.
   */
  #clockHeaders(clock: VectorClock, existingHeaders: Headers): [string, string][] {
    const headers: Record<string, string> = {};
    const baggage = existingHeaders.get('baggage');
    if (baggage !== null && this.#propagation === 'baggage') headers['baggage'] = baggage;
    try {
      injectClock(clock, headers, this.#propagation);
    } catch (error) {
      if (!(error instanceof PolderError)) throw error;
      this.#oversizedClocks++;
      const message =
        'The event log has ended, because its clock no longer fits into a header. Restart all services together with ' +
        'new logs, and use shorter process names.';
      this.#failure = new PolderError(error.code, message, { cause: error });
      return [];
    }
    return Object.entries(headers);
  }

  #tryRecord(action: () => LoggedEvent): LoggedEvent | null {
    if (this.#failure !== null) return null;
    try {
      return action();
    } catch (error) {
      // A logging failure must not break the service. A failed write may leave an incomplete line, so logging stops.
      this.#failure = error;
      return null;
    }
  }
}
