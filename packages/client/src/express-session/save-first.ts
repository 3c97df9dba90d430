import type { ServerResponse } from 'node:http';
import type { Writable } from 'node:stream';

interface Session {
  readonly id: string;
  save(callback: (error: unknown) => void): unknown;
}

interface SessionRequest {
  readonly httpVersionMajor?: number | undefined;
  readonly session?: Session | undefined;
  readonly sessionID?: string | undefined;
  readonly sessionStore?: object | undefined;
}

/** The headers of a response that must not describe the error that replaces it. */
const REPLACED_HEADERS = [
  'location',
  'content-length',
  'content-type',
  'content-encoding',
  'content-disposition',
  'etag',
];

interface Save {
  readonly content: string | null;
  /** Undefined once the save has ended. The handler has then had its chance to deal with an error. */
  pending: Promise<void> | undefined;
}

/** By session, the last save that a `RegisterStore` was asked for. */
const lastSaves = new WeakMap<object, Save>();

export function noteSave(session: object, pending: Promise<void>): void {
  const save: Save = { content: describe(session), pending };
  const finish = (): undefined => (save.pending = undefined);
  pending.then(finish, finish);
  lastSaves.set(session, save);
}

/** Like express-session, ignores the cookie. Returns null for a session that is no JSON, which express-session reports. */
function describe(session: Partial<Session> | undefined): string | null {
  try {
    return JSON.stringify({ ...session, cookie: session?.id });
  } catch {
    return null;
  }
}

/** Returns a function that gives the response its present status and headers again. */
function captureHead(response: ServerResponse): () => void {
  const { statusCode, statusMessage } = response;
  const headers = response.getHeaders();
  return () => {
    Object.assign(response, { statusCode, statusMessage });
    for (const name of new Set([...Object.keys(headers), ...response.getHeaderNames()])) {
      const value = headers[name];
      if (value === undefined) response.removeHeader(name);
      else if (value !== response.getHeader(name)) response.setHeader(name, value);
    }
  };
}

/**
 * Middleware that follows express-session's. It holds a response back until the changed session is saved, so that the
 * user's next request finds it in every process. If the save fails, the error goes to your error handler instead.
 *
 * @param request The request, with its session.
 * @param response The response. One that is streamed has already begun, so only its end waits.
 * @param next Express's callback.
 */
export function saveFirst(request: SessionRequest, response: ServerResponse, next: (error?: unknown) => void): void {
  const initialContent = describe(request.session);
  const end = response.end.bind(response);
  const store = request.sessionStore as { findPendingWrite?(id: unknown): Promise<unknown> | undefined } | undefined;
  // express-session may begin a write of its own, and sends the headers without waiting for it.
  const endAfterLastWrite = (args: Parameters<typeof end>): ServerResponse => {
    // Node would send the last chunk of a corked response after the terminator, so the layer below is corked instead.
    // Under HTTP/1, a property `stream` is the application's own.
    const stream = request.httpVersionMajor === 2 ? (response as { stream?: Writable }).stream : undefined;
    const output = stream ?? response.socket;
    output?.cork();
    const uncork = (): void => void (response.writableEnded || output?.uncork());
    try {
      return end(...args);
    } finally {
      // The end of the response uncorks it too, but a compressed one cannot end before it has drained.
      void Promise.resolve(store?.findPendingWrite?.(request.sessionID)).then(uncork);
    }
  };
  // Only a save before the headers exist can still turn the response into an error.
  const save = (): Promise<unknown> | undefined => {
    const { session, sessionID } = request;
    const content = describe(session);
    const lastSave = session && lastSaves.get(session);
    if (session && content !== null && content !== (lastSave?.content ?? initialContent))
      return new Promise((resolve) => session.save(resolve));
    // The handler may have begun a save or a logout without waiting for it.
    if (lastSave?.pending !== undefined) return lastSave.pending;
    const write = store?.findPendingWrite?.(sessionID);
    // Unless this request has ended its session, the error may be that of a parallel request.
    return session ? write?.then(() => undefined) : write;
  };
  response.end = ((...args: Parameters<typeof end>) => {
    response.end = end;
    const saving = save();
    if (saving === undefined) return endAfterLastWrite(args);
    // Later handlers must see that the request is answered, and cannot change the answer.
    const restoreHead = captureHead(response);
    response.end = () => response;
    Object.defineProperty(response, 'headersSent', { value: true, configurable: true });
    const finish = (error: unknown): void => {
      response.end = end;
      Reflect.deleteProperty(response, 'headersSent');
      if (!response.headersSent) restoreHead();
      if (!error) return void endAfterLastWrite(args);
      if (response.headersSent) response.destroy();
      else for (const name of REPLACED_HEADERS) response.removeHeader(name);
      response.statusCode = 500;
      next(error);
    };
    saving.then(finish, finish).catch(next);
    return response;
  }) as typeof end;
  next();
}
