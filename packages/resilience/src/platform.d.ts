// The minimal platform API that this package uses, common to Node, browsers and workers. Only `runtime/system.ts` uses
// the real clock, timers and randomness; all other modules have them injected.
interface AbortSignal {
  readonly aborted: boolean;
  readonly reason: unknown;
  addEventListener(type: 'abort', listener: { handleEvent(): void }): void;
  removeEventListener(type: 'abort', listener: { handleEvent(): void }): void;
}
interface AbortController {
  readonly signal: AbortSignal;
  abort(reason?: unknown): void;
}
declare const AbortController: { new (): AbortController };
declare const performance: { now(): number };
declare function setTimeout(callback: () => void, delayMs: number): unknown;
declare function clearTimeout(timer: unknown): void;

interface Response {
  readonly status: number;
}
interface Request {
  readonly method: string;
  readonly signal: AbortSignal;
  readonly body: object | null;
  readonly headers: unknown;
  readonly referrer: string;
  readonly referrerPolicy: string;
}
declare const Request: { new (input: Request): Request };
interface RequestInit {
  method?: string;
  body?: unknown;
  signal?: AbortSignal | null;
}
interface URL {
  readonly href: string;
}
declare function fetch(input: string | URL | Request, init?: RequestInit): Promise<Response>;
