/** Tells a cluster from others: by the id of its name, and from namesakes by the random id that its members share. */
import { GrpcCode, GrpcError } from '@polder/client/internal/grpc/status';
import { isFinalRandomId, toRandomId } from '@polder/core/internal';
import { encodeHeaders } from './http2/hpack.ts';

export const INSTANCE_HEADER = 'polder-cluster-instance';
const ID_HEADER = 'polder-cluster-id';

export const RESPONSE_FIELDS = { ':status': 200, 'content-type': 'application/grpc' } as const;
export const RESPONSE_HEADERS = encodeHeaders(RESPONSE_FIELDS);

/** A request's gRPC metadata, or the query of its URL. */
type RequestFields = Readonly<Record<string, unknown>>;

interface Instance {
  readonly advertisedId: number;
  /** The random id as in the header, even if it is still tentative. */
  readonly text: string | undefined;
  readonly finalText: string | undefined;
  readonly responseHeaders: typeof RESPONSE_HEADERS;
}

export class ClusterInstance {
  readonly #clusterId: string;
  readonly #getAdvertisedId: () => number;
  #latest = describe(0);

  /** `clusterId` is the id in etcd's responses. `getAdvertisedId` returns the id that the member sends to its peers. */
  constructor(clusterId: bigint, getAdvertisedId: () => number) {
    this.#clusterId = clusterId.toString(16);
    this.#getAdvertisedId = getAdvertisedId;
  }

  /** The random id that clients are told, once it is final. */
  get finalId(): string | undefined {
    return this.#current.finalText;
  }

  /**
   * Returns the error for a request that names another cluster. The registers serve before the random id is final, and
   * after a restore even before there is one. So a tentative id counts too, and a member without any matches none.
   */
  findRefusal({ [INSTANCE_HEADER]: instance, [ID_HEADER]: id = this.#clusterId }: RequestFields): GrpcError | null {
    if (id === this.#clusterId && (instance === undefined || instance === this.#current.text)) return null;
    const { text } = this.#current;
    const ownIds = `id ${this.#clusterId}${text === undefined ? '' : `, instance ${text}`}`;
    return new GrpcError(GrpcCode.unavailable, `the request is meant for another cluster than ${ownIds}`);
  }

  /** A client that names the id is not told it again, because the header would add a third to a small response. */
  getResponseHeaders(request: RequestFields): typeof RESPONSE_HEADERS {
    const { text, responseHeaders } = this.#current;
    return request[INSTANCE_HEADER] === text ? RESPONSE_HEADERS : responseHeaders;
  }

  get #current(): Instance {
    const advertisedId = this.#getAdvertisedId();
    if (advertisedId !== this.#latest.advertisedId) this.#latest = describe(advertisedId);
    return this.#latest;
  }
}

function describe(advertisedId: number): Instance {
  const text = toRandomId(advertisedId)?.toString(16);
  const finalText = isFinalRandomId(advertisedId) ? text : undefined;
  const responseHeaders =
    finalText === undefined ? RESPONSE_HEADERS : encodeHeaders({ ...RESPONSE_FIELDS, [INSTANCE_HEADER]: finalText });
  return { advertisedId, text, finalText, responseHeaders };
}
