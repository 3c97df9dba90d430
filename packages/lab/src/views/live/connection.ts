/** The page's connection to the lab server. The server forwards requests to the members of a real cluster. */
import { batch, signal } from '@preact/signals';
import type { LiveAction, LiveState } from '../../../live-api.d.ts';

/**
 * The connection state.
 * - `forbidden`: the page's URL lacks the server's secret.
 * - `noCluster`: the server is not attached to a cluster.
 */
export type Phase = 'connecting' | 'watching' | 'unreachable' | 'needsLogin' | 'forbidden' | 'noCluster';

const RETRY_MS = 2_000;

export class Connection {
  readonly #fetch: typeof fetch;
  readonly #secret: string;
  readonly phase = signal<Phase>('connecting');
  readonly state = signal<LiveState | null>(null);
  /** Why the last login was rejected, or empty. */
  readonly loginError = signal('');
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

  close(): void {
    this.#streamAbort?.abort();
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
  async get<Result>(path: string, query: Readonly<Record<string, string>> = {}): Promise<Result> {
    return (await this.#request(`${path}?${new URLSearchParams(query)}`)).json() as Promise<Result>;
  }

  async sendAction(action: LiveAction): Promise<void> {
    await this.#request('act', { method: 'POST', body: JSON.stringify(action) });
  }

  async #request(path: string, options: RequestInit = {}): Promise<Response> {
    const response = await this.#send(path, options).catch(() => null);
    if (response === null) throw new Error('The server of this page does not answer.');
    if (response.ok) return response;
    const { error } = (await response.json().catch(() => ({}))) as { readonly error?: string };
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

  async #streamState(signal: AbortSignal): Promise<void> {
    while (!signal.aborted) {
      const response = await this.#send('state', { signal }).catch(() => null);
      if (signal.aborted) return;
      if (response?.status === 401) {
        const { error = '' } = (await response.json()) as { readonly error?: string };
        return this.#requireLogin(this.#authorization === null ? '' : error);
      }
      if (response?.headers.get('content-type') === 'text/event-stream' && response.body !== null) {
        // The server closes a stream after some minutes, and the page reconnects immediately.
        await this.#readEvents(response.body).catch(() => undefined);
        continue;
      }
      // Any response other than 503 is final. For example, a static file server has no `live/state` endpoint.
      const isPermanentFailure = response !== null && response.status !== 503;
      batch(() => {
        this.state.value = null;
        this.phase.value = response?.status === 403 ? 'forbidden' : isPermanentFailure ? 'noCluster' : 'unreachable';
      });
      if (isPermanentFailure) return;
      await new Promise((resolve) => setTimeout(resolve, RETRY_MS));
    }
  }

  async #readEvents(body: ReadableStream<Uint8Array<ArrayBuffer>>): Promise<void> {
    const reader = body.pipeThrough(new TextDecoderStream()).getReader();
    let partialEvent = '';
    for (;;) {
      const { done, value = '' } = await reader.read();
      if (done) return;
      const events = (partialEvent + value).split('\n\n');
      partialEvent = events.pop() ?? '';
      const latestEvent = events.at(-1);
      if (latestEvent === undefined) continue;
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

/** Encodes a string's UTF-8 bytes as base64url. */
export function encodeBase64Url(text: string): string {
  const bytes = String.fromCharCode(...new TextEncoder().encode(text));
  return btoa(bytes).replaceAll('+', '-').replaceAll('/', '_').replaceAll('=', '');
}
