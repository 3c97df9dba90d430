/** The page's connection to the lab server. The server forwards requests to the members of a real cluster. */
import { batch, signal } from '@preact/signals';
import type { LiveAction, LiveState } from '../../../live-api.d.ts';

/**
 * The connection state.
 * - `forbidden`: the page's URL lacks the server's secret.
 * - `noCluster`: the server is not attached to a cluster.
 * - `unavailable`: the server cannot show its cluster at present, for example because that is stopped.
 * - `silent`: the server has accepted the connection, but sends nothing.
 */
export type Phase =
  'connecting' | 'watching' | 'unreachable' | 'unavailable' | 'silent' | 'needsLogin' | 'forbidden' | 'noCluster';

const RETRY_MS = 2_000;
/** The server sends a state at least every five seconds, even if members hang. */
const MAX_SILENCE_MS = 8_000;
/** A login may take ten seconds before the first state. */
const MAX_LOGIN_MS = 10_000;
/** Longer than the server's own limits for a login and a request, so that it can report the cause. */
const REQUEST_TIMEOUT_MS = 30_000;

export class Connection {
  readonly #fetch: typeof fetch;
  readonly #secret: string;
  readonly phase = signal<Phase>('connecting');
  readonly state = signal<LiveState | null>(null);
  /** Why the last login was rejected, or empty. */
  readonly loginError = signal('');
  /** The server's explanation of the phase `unavailable`. */
  readonly serverError = signal('');
  readonly user = signal('');
  /** Kept only in memory, so users must log in again after a reload. */
  #authorization: string | null = null;
  #streamAbort: AbortController | null = null;

  constructor(fetchImpl: typeof fetch, secret: string) {
    this.#fetch = fetchImpl;
    this.#secret = secret;
  }

  /** Streams the cluster's state until `close` is called. */
  open(): void {
    this.#streamAbort?.abort();
    this.#streamAbort = new AbortController();
    void this.#streamState(this.#streamAbort.signal);
  }

  /** Also drops the state, which would be old when the view is opened again. */
  close(): void {
    this.#streamAbort?.abort();
    this.state.value = null;
  }

  logIn(user: string, password: string): void {
    this.#authorization = `Polder ${encodeBase64Url(JSON.stringify([user, password]))}`;
    this.user.value = user;
    this.loginError.value = '';
    this.open();
  }

  logOut(): void {
    this.#authorization = null;
    this.user.value = '';
    this.#requireLogin('');
    this.open();
  }

  /** Sends a GET request and returns its JSON response. Throws an error with a message for the user. */
  async get<Result>(path: string, query: Readonly<Record<string, string>>, signal: AbortSignal): Promise<Result> {
    return (await this.#request(`${path}?${new URLSearchParams(query)}`, {}, signal)).json() as Promise<Result>;
  }

  async sendAction(action: LiveAction): Promise<void> {
    await this.#request('act', { method: 'POST', body: JSON.stringify(action) });
  }

  async #request(path: string, options: RequestInit, ...signals: readonly AbortSignal[]): Promise<Response> {
    const signal = AbortSignal.any([...signals, AbortSignal.timeout(REQUEST_TIMEOUT_MS)]);
    const response = await this.#send(path, { ...options, signal }).catch(() => null);
    if (response === null) throw new Error('The server of this page does not answer.');
    if (response.ok) return response;
    const error = await readError(response);
    if (response.status === 401) this.#requireLogin(error ?? '');
    throw new Error(error ?? `The server of this page answered ${response.status}.`);
  }

  #send(path: string, options: RequestInit): Promise<Response> {
    const authHeader = this.#authorization === null ? {} : { authorization: this.#authorization };
    return this.#fetch.call(globalThis, `live/${path}`, {
      ...options,
      headers: { 'x-polder-lab': this.#secret, ...authHeader },
    });
  }

  /** Reconnects until the server gives a final refusal. A state is shown only while its stream delivers. */
  async #streamState(signal: AbortSignal): Promise<void> {
    while (!signal.aborted) {
      const silence = new AbortController();
      const loginMs = this.#authorization === null ? 0 : MAX_LOGIN_MS;
      let timer = setTimeout(() => silence.abort(), MAX_SILENCE_MS + loginMs);
      let hasReceivedState = false;
      const onState = (): void => {
        hasReceivedState = true;
        clearTimeout(timer);
        timer = setTimeout(() => silence.abort(), MAX_SILENCE_MS);
      };
      const response = await this.#send('state', { signal: AbortSignal.any([signal, silence.signal]) }).catch(
        () => null,
      );
      const stream = response?.headers.get('content-type') === 'text/event-stream' ? response.body : null;
      if (stream !== null) await this.#readEvents(stream, onState).catch(() => undefined);
      const refusal = stream === null ? response : null;
      const error = refusal === null ? '' : ((await readError(refusal)) ?? `The server answered ${refusal.status}.`);
      clearTimeout(timer);
      if (signal.aborted) return;
      if (refusal?.status === 401) return this.#requireLogin(this.#authorization === null ? '' : error);
      // The server closes a stream after some minutes, and the page reconnects immediately.
      if (hasReceivedState && !silence.signal.aborted) continue;
      const phase = silence.signal.aborted ? 'silent' : toFailurePhase(refusal);
      batch(() => {
        this.state.value = null;
        this.serverError.value = error;
        this.phase.value = phase;
      });
      if (phase === 'forbidden' || phase === 'noCluster') return;
      await sleep(RETRY_MS, signal);
    }
  }

  async #readEvents(body: ReadableStream<Uint8Array<ArrayBuffer>>, onState: () => void): Promise<void> {
    const reader = body.pipeThrough(new TextDecoderStream()).getReader();
    let partialEvent = '';
    for (;;) {
      const { done, value = '' } = await reader.read();
      if (done) return;
      const events = (partialEvent + value).split('\n\n');
      partialEvent = events.pop() ?? '';
      const latestEvent = events.at(-1);
      if (latestEvent === undefined) continue;
      onState();
      batch(() => {
        this.state.value = JSON.parse(latestEvent.slice('data: '.length)) as LiveState;
        this.phase.value = 'watching';
      });
    }
  }

  /** Returns to the login form, and discards the cluster state that the previous user had loaded. */
  #requireLogin(loginError: string): void {
    this.#streamAbort?.abort();
    batch(() => {
      this.loginError.value = loginError;
      this.state.value = null;
      this.phase.value = 'needsLogin';
    });
  }
}

function toFailurePhase(refusal: Response | null): Phase {
  if (refusal === null) return 'unreachable';
  if (refusal.status === 403) return 'forbidden';
  // Other statuses come from a server without the `live/state` endpoint, such as a static file server.
  return refusal.status === 409 || refusal.status >= 500 ? 'unavailable' : 'noCluster';
}

async function readError(response: Response): Promise<string | undefined> {
  return ((await response.json().catch(() => null)) as { readonly error?: string } | null)?.error;
}

/** Resolves early if the signal aborts. */
export function sleep(ms: number, signal: AbortSignal): Promise<void> {
  return new Promise((resolve) => {
    const finish = (): void => {
      clearTimeout(timer);
      signal.removeEventListener('abort', finish);
      resolve();
    };
    const timer = setTimeout(finish, ms);
    signal.addEventListener('abort', finish);
  });
}

/** Encodes a string's UTF-8 bytes as base64url. */
export function encodeBase64Url(text: string): string {
  const bytes = String.fromCharCode(...new TextEncoder().encode(text));
  return btoa(bytes).replaceAll('+', '-').replaceAll('/', '_').replaceAll('=', '');
}
