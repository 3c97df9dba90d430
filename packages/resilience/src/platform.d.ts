// The little of the platform that this package uses, the same in Node, browsers and workers. Only `runtime/system.ts`
// touches a clock, a timer or randomness; everything else is given them.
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
