/**
 * Reads the body of a response once, for any number of copies. `clone()` is unsuitable: node-fetch stalls a clone until
 * the original is read, some versions of Node cancel the original when a clone is collected, and no reader could end
 * an endless body.
 */
import { asFields } from '../base/fields.ts';
import { getNodeModule } from '../base/node-modules.ts';
import { getHeader } from './headers.ts';
import { getOriginalBody, releaseBody } from './response.ts';
import { isWebStream, type StreamController } from './watched-body.ts';

/** A longer body is passed on as its readers ask for it, and is not kept. */
const MAX_BUFFERED_BYTES = 64 * 1024 * 1024;

/** A link in the list of chunks. Each reader holds its own position, so what all have passed can be collected. */
interface Link {
  next?: Promise<(Link & { readonly chunk: Uint8Array }) | null>;
}

interface Source {
  read(): Promise<{ readonly done?: boolean; readonly value: unknown }>;
  cancel(reason?: unknown): Promise<unknown>;
}

interface NodeStream {
  push(chunk: unknown): void;
  destroy(error: unknown): void;
}

type Constructor = new (...args: unknown[]) => object;
type ReadableClass = Constructor & { from(chunks: unknown[], options: object): object };

/** Creates an unread response with the given body, and everything else from the original. */
export type CreateResponse = (body: unknown) => object;

export class SharedResponse {
  readonly createResponse: CreateResponse;
  /** False for implementations of `fetch` without streams, whose copies need the whole body. */
  readonly canStream: boolean;
  /** The whole body, once `buffer` has read it. */
  bytes: ArrayBufferLike | undefined;
  stopBuffering = (): void => {};
  readonly #response: unknown;
  readonly #body: unknown;
  readonly #chunks: Chunks;
  readonly #head: Link = {};

  constructor(response: unknown) {
    const { body } = asFields(response);
    this.#response = response;
    this.#body = body;
    this.createResponse = describeResponse(response);
    this.canStream = isWebStream(body) || (Symbol.asyncIterator in asFields(body) && getNodeReadable() !== undefined);
    this.#chunks = new Chunks(body);
  }

  /** Reads ahead until the body ends or proves too long, or until `stopBuffering`. Rejects if the body fails. */
  async buffer(): Promise<void> {
    const response = this.#response as { readonly headers: unknown; arrayBuffer(): Promise<ArrayBuffer> };
    if (!this.canStream) {
      this.bytes = await response.arrayBuffer();
      return;
    }
    if (getHeader(response.headers, 'content-type')?.startsWith('text/event-stream')) return;
    let isStopped = false;
    await new Promise<void>((resolve, reject) => {
      this.stopBuffering = () => {
        isStopped = true;
        resolve();
      };
      this.#readAll(() => isStopped || this.#chunks.isCancelled).then(resolve, reject);
    });
  }

  /** Returns an unread copy. `signal` aborts its body alone. */
  copy(signal?: AbortSignal): object {
    return this.createResponse(
      this.bytes?.slice(0) ?? createStream(this.#body, this.#chunks.openReader(this.#head), signal),
    );
  }

  /** Also keeps the fields that a wrapper of `fetch` has added. They may describe the request, so no other caller gets them. */
  copyForRequester(signal?: AbortSignal): object {
    const copy = this.copy(signal);
    const original = asFields(this.#response);
    for (const name of Object.keys(original)) if (!(name in copy)) Reflect.set(copy, name, original[name]);
    return copy;
  }

  async #readAll(isStopped: () => boolean): Promise<void> {
    const parts: Uint8Array[] = [];
    let length = 0;
    for (let link = await this.#chunks.after(this.#head); link !== null; link = await this.#chunks.after(link)) {
      parts.push(link.chunk);
      length += link.chunk.length;
      if (length > MAX_BUFFERED_BYTES || isStopped()) return;
    }
    if (isStopped()) return;
    const bytes = new Uint8Array(length);
    let offset = 0;
    for (const part of parts) {
      bytes.set(part, offset);
      offset += part.length;
    }
    this.bytes = bytes.buffer;
  }
}

interface ChunkReader {
  /** Resolves with null at the end. */
  read(): Promise<Uint8Array | null>;
  close(): void;
}

/** Reads a stream on demand, and cancels it when its last reader leaves. It holds no chunk itself. */
class Chunks {
  isCancelled = false;
  readonly #body: unknown;
  #source: Source | undefined;
  #readerCount = 0;
  #hasEnded = false;

  constructor(body: unknown) {
    this.#body = body;
  }

  after(link: Link): NonNullable<Link['next']> {
    link.next ??= this.#read();
    return link.next;
  }

  openReader(start: Link | null): ChunkReader {
    let position = start;
    this.#readerCount++;
    return {
      read: async () => {
        const link = position && (await this.after(position));
        position &&= link;
        return link && new Uint8Array(link.chunk);
      },
      close: () => {
        const wasOpen = position !== null;
        position = null;
        if (!wasOpen || --this.#readerCount > 0 || this.#hasEnded) return;
        this.isCancelled = true;
        this.#open()
          .cancel()
          .catch(() => {});
      },
    };
  }

  async #read(): NonNullable<Link['next']> {
    for (;;) {
      const { done = false, value } = await this.#open().read();
      this.#hasEnded = done;
      if (done) return null;
      // A byte stream rejects an empty chunk.
      if ((value as Uint8Array).length > 0) return { chunk: value as Uint8Array };
    }
  }

  #open(): Source {
    const body = this.#body;
    if (this.#source !== undefined) return this.#source;
    if (isWebStream(body)) return (this.#source = body.getReader());
    const iterator = (body as AsyncIterable<unknown>)[Symbol.asyncIterator]();
    return (this.#source = { read: () => iterator.next(), cancel: async () => releaseBody(body) });
  }
}

/** Returns a stream of the same kind as `model`. */
function createStream(model: unknown, reader: ChunkReader, signal: AbortSignal | undefined): object {
  const onAbort = (fail: (reason: unknown) => void): void =>
    signal?.addEventListener('abort', {
      handleEvent() {
        fail(signal.reason);
        reader.close();
      },
    });
  if (isWebStream(model)) {
    return new (model.constructor as Constructor)({
      type: 'bytes',
      start: (controller: { error(reason: unknown): void }) => onAbort((reason) => controller.error(reason)),
      async pull(controller: StreamController) {
        const chunk = await reader.read();
        if (chunk !== null) return controller.enqueue(chunk);
        controller.close();
        controller.byobRequest?.respond(0);
      },
      cancel: () => reader.close(),
    });
  }
  const stream = new (getNodeReadable() as Constructor)({
    read: () =>
      void reader.read().then(
        (chunk) => stream.push(chunk),
        (error: unknown) => stream.destroy(error),
      ),
    destroy(error: unknown, done: (error: unknown) => void) {
      reader.close();
      done(error);
    },
  }) as NodeStream;
  onAbort((reason) => stream.destroy(reason));
  return stream;
}

function getNodeReadable(): ReadableClass | undefined {
  return getNodeModule<{ readonly Readable: ReadableClass }>('node:stream')?.Readable;
}

export function describeResponse(response: unknown): CreateResponse {
  const { status, statusText, ok, headers, url, redirected, type, size } = asFields(response);
  const ResponseClass = (response as object).constructor as Constructor;
  // The constructor rejects some of what servers send, such as the status 999 or a Cyrillic reason phrase.
  const init = {
    status: Number(status) >= 200 && Number(status) <= 599 ? status : 500,
    statusText: /^[ -~]*$/.test(String(statusText)) ? statusText : '',
    headers,
    size,
  };
  const complete = (copy: object): object => {
    const { clone } = copy as { readonly clone: () => object };
    const fields = { status, statusText, ok, url, redirected, type, clone: () => complete(clone.call(copy)) };
    for (const [name, value] of Object.entries(fields))
      Object.defineProperty(copy, name, { value, configurable: true });
    return copy;
  };
  // Given bytes, node-fetch 2 would have a Buffer as its body, where its users expect a stream.
  const Readable = 'pipe' in asFields(getOriginalBody(response as object)) ? getNodeReadable() : undefined;
  return (body) => {
    const stream = body instanceof ArrayBuffer ? Readable?.from([new Uint8Array(body)], { objectMode: false }) : null;
    return complete(new ResponseClass(stream ?? body, init));
  };
}
