/**
 * The `Response` of the simulated `fetch`. Streams are slow, so a body that has arrived whole gets one only on demand.
 */

interface Head {
  readonly status: number;
  readonly statusText: string;
  readonly url: string;
  readonly isRedirected: boolean;
}

type Body = Uint8Array | ReadableStream<Uint8Array> | null;

const UTF8 = new TextDecoder();
/** Node's types call the methods of `Response` fields, which a class could not override. */
const Base: new (body: null, init: ResponseInit) => Pick<Response, 'headers'> = Response;

export class SimulatedResponse extends Base {
  readonly #head: Head;
  /** The whole body, or a real response that has it. */
  #content: Uint8Array | Response;
  #isRead = false;

  constructor(body: Body | Response, head: Head) {
    super(null, head);
    this.#head = head;
    this.#content = body instanceof Uint8Array || body instanceof Response ? body : new Response(body);
  }

  get url(): string {
    return this.#head.url;
  }

  get redirected(): boolean {
    return this.#head.isRedirected;
  }

  get type(): string {
    return 'basic';
  }

  get body(): Response['body'] {
    return this.#real().body;
  }

  get bodyUsed(): boolean {
    return this.#content instanceof Response ? this.#content.bodyUsed : this.#isRead;
  }

  async text(): Promise<string> {
    if (this.#content instanceof Response || this.#isRead) return this.#real().text();
    this.#isRead = true;
    return UTF8.decode(this.#content);
  }

  async json(): Promise<unknown> {
    return JSON.parse(await this.text());
  }

  arrayBuffer(): Promise<ArrayBuffer> {
    return this.#real().arrayBuffer();
  }

  bytes(): Promise<Uint8Array> {
    return this.#real().bytes();
  }

  blob(): Promise<Blob> {
    return this.#real().blob();
  }

  formData(): Promise<FormData> {
    return this.#real().formData();
  }

  clone(): SimulatedResponse {
    const copy = new SimulatedResponse(this.#real().clone(), this.#head);
    for (const [name, value] of this.headers) copy.headers.append(name, value);
    return copy;
  }

  #real(): Response {
    if (!(this.#content instanceof Response)) {
      this.#content = new Response(this.#content);
      if (this.#isRead) void this.#content.arrayBuffer();
    }
    const type = this.headers.get('content-type');
    if (type !== null) this.#content.headers.set('content-type', type);
    return this.#content;
  }
}

Object.defineProperty(SimulatedResponse, 'name', { value: 'Response' });
