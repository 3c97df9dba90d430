/** Tells a cluster from others of its name, by the random id that its members share. */
import type { IncomingHttpHeaders } from 'node:http';
import { GrpcCode, GrpcError } from '@polder/client/grpc/status';
import { isFinalRandomId, toRandomId } from '@polder/core/internal';
import { encodeHeaders } from './http2/hpack.ts';

const HEADER = 'polder-cluster-instance';

export const RESPONSE_FIELDS = { ':status': 200, 'content-type': 'application/grpc' } as const;
export const RESPONSE_HEADERS = encodeHeaders(RESPONSE_FIELDS);
export const OTHER_CLUSTER = new GrpcError(GrpcCode.unavailable, 'the request is meant for another cluster');

interface Instance {
  readonly clusterId: number;
  /** The id as in the header, even if it is still tentative. */
  readonly text: string | undefined;
  readonly responseHeaders: typeof RESPONSE_HEADERS;
}

export class ClusterInstance {
  readonly #getClusterId: () => number;
  #latest = describe(0);

  /** `getClusterId` returns the id that the member sends to its peers. */
  constructor(getClusterId: () => number) {
    this.#getClusterId = getClusterId;
  }

  /**
   * The registers serve before the id is final, and after a restore even before there is one. So a tentative id counts
   * too, and a member without any belongs to no cluster that a client could name.
   */
  isMeantForAnother({ [HEADER]: wanted }: IncomingHttpHeaders): boolean {
    if (wanted === undefined) return false;
    const { clusterId, text } = this.#current;
    return clusterId === 0 || (text !== undefined && wanted !== text);
  }

  /** A client that names the id is not told it again, because the header would add a third to a small response. */
  getResponseHeaders(request: IncomingHttpHeaders): typeof RESPONSE_HEADERS {
    const { text, responseHeaders } = this.#current;
    return request[HEADER] === text ? RESPONSE_HEADERS : responseHeaders;
  }

  get #current(): Instance {
    const clusterId = this.#getClusterId();
    if (clusterId !== this.#latest.clusterId) this.#latest = describe(clusterId);
    return this.#latest;
  }
}

function describe(clusterId: number): Instance {
  const text = toRandomId(clusterId)?.toString(16);
  const isSent = text !== undefined && isFinalRandomId(clusterId);
  const responseHeaders = isSent ? encodeHeaders({ ...RESPONSE_FIELDS, [HEADER]: text }) : RESPONSE_HEADERS;
  return { clusterId, text, responseHeaders };
}
