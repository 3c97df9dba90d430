/**
 * The `Response` of the simulated `fetch`. Streams are slow, so a fully received body becomes a stream only on demand.
 */

interface ResponseMetadata {
  readonly status: number;
  readonly statusText: string;
  readonly url: string;
  readonly isRedirected: boolean;
}

type Body = Uint8Array | ReadableStream<Uint8Array> | null;

const UTF8 = new TextDecoder();
/**
 * `Response` with a narrower type. Node's typings declare its methods as properties, and a subclass cannot override a
 * property with a method.
 */
const Base: new (body: null, init: ResponseInit) => Pick<Response, 'headers'> = Response;

export class SimulatedResponse extends Base {
  readonly #metadata: ResponseMetadata;
  /** The complete body, or a real `Response` that holds the body. */
  #content: Uint8Array | Response;
  #isBodyUsed = false;

  constructor(body: Body | Response, metadata: ResponseMetadata) {
    super(null, metadata);
    this.#metadata = metadata;
    this.#content = body instanceof Uint8Array || body instanceof Response ? body : new Response(body);
  }

  get url(): string {
    return this.#metadata.url;
  }

  get redirected(): boolean {
    return this.#metadata.isRedirected;
  }

  get type(): string {
    return 'basic';
  }

  get body(): Response['body'] {
    return this.#getRealResponse().body;
  }

  get bodyUsed(): boolean {
    return this.#content instanceof Response ? this.#content.bodyUsed : this.#isBodyUsed;
  }

  async text(): Promise<string> {
    if (this.#content instanceof Response || this.#isBodyUsed) return this.#getRealResponse().text();
    this.#isBodyUsed = true;
    return UTF8.decode(this.#content);
  }

  async json(): Promise<unknown> {
    return JSON.parse(await this.text());
  }

  arrayBuffer(): Promise<ArrayBuffer> {
    return this.#getRealResponse().arrayBuffer();
  }

  bytes(): Promise<Uint8Array> {
    return this.#getRealResponse().bytes();
  }

  blob(): Promise<Blob> {
    return this.#getRealResponse().blob();
  }

  formData(): Promise<FormData> {
    return this.#getRealResponse().formData();
  }

  textStream(): ReadableStream<string> {
    return this.#getRealResponse().textStream();
  }

  clone(): SimulatedResponse {
    const copy = new SimulatedResponse(this.#getRealResponse().clone(), this.#metadata);
    for (const [name, value] of this.headers) copy.headers.append(name, value);
    return copy;
  }

  #getRealResponse(): Response {
    if (!(this.#content instanceof Response)) {
      this.#content = new Response(this.#content);
      if (this.#isBodyUsed) void this.#content.arrayBuffer();
    }
    const type = this.headers.get('content-type');
    if (type !== null) this.#content.headers.set('content-type', type);
    return this.#content;
  }
}

Object.defineProperty(SimulatedResponse, 'name', { value: 'Response' });
