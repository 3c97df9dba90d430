/**
 * Encodes and decodes the trailer `grpc-status-details-bin`: a google.rpc.Status in base64 (gRPC's "richer error
 * model").
 */
import { Status } from '../generated/grpc/status/status.ts';
import type { GrpcDetail, GrpcError } from './status.ts';

export const DETAILS_TRAILER = 'grpc-status-details-bin';
const TYPE_URL_PREFIX = 'type.googleapis.com/';

export function encodeDetails({ code, message, details }: GrpcError): string {
  const packedDetails = details.map(({ type, value }) => ({ typeUrl: `${TYPE_URL_PREFIX}${type}`, value }));
  return Buffer.from(Status.encode({ code, message, details: packedDetails }).finish()).toString('base64');
}

/** Returns an empty list if the trailer is malformed. The error's code and message are not affected. */
export function decodeDetails(trailer: string): GrpcDetail[] {
  try {
    const { details } = Status.decode(new Uint8Array(Buffer.from(trailer, 'base64')));
    return details.map(({ typeUrl, value }) => ({ type: typeUrl.slice(typeUrl.lastIndexOf('/') + 1), value }));
  } catch {
    return [];
  }
}
