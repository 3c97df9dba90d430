/** The two messages of tunnels. Later versions may add fields at the end of each. */
import { ByteReader, ByteWriter, PolderError, wrapFrame } from '@polder/core/internal';
import { CHANNELS } from '../../base/channels.ts';
import { MAX_HANDSHAKE_FRAME_BYTES, PROTOCOL_VERSION, withPreamble } from '../handshake.ts';

/** Enough for nine members whose working links form a line. */
export const MAX_RELAYS = 7;

/** A member's call for a connection from the peers that it does not hear. */
export interface RouteRequest {
  /** A random number, by which members recognize copies of the request. */
  readonly id: number;
  readonly silentPeers: readonly number[];
  /** The origin, followed by the members that have forwarded the request. */
  readonly path: readonly number[];
}

/** The first frame on a connection to a relay. */
export interface TunnelRequest {
  readonly cluster: string;
  readonly from: number;
  /** The members after the relay. The last one is the tunnel's end. */
  readonly path: readonly number[];
}

/** Returns a keep-alive frame that carries the request. */
export function encodeRouteRequest({ id, silentPeers, path }: RouteRequest): Uint8Array {
  const writer = new ByteWriter();
  writer.varint(id);
  writeIds(writer, silentPeers);
  writeIds(writer, path);
  return wrapFrame(CHANNELS.keepAlive, writer.finish());
}

export function decodeRouteRequest(payload: Uint8Array): RouteRequest | null {
  return decode(payload, (reader) => ({ id: reader.varint(), silentPeers: readIds(reader), path: readIds(reader) }));
}

export function encodeTunnelRequest({ cluster, from, path }: TunnelRequest): Uint8Array {
  const writer = new ByteWriter();
  writer.string(cluster);
  writer.varint(from);
  writeIds(writer, path);
  return withPreamble(wrapFrame(CHANNELS.tunnel, writer.finish()), PROTOCOL_VERSION);
}

export function decodeTunnelRequest(payload: Uint8Array): TunnelRequest | null {
  return decode(payload, (reader) => ({ cluster: reader.string(), from: reader.varint(), path: readIds(reader) }));
}

/** Returns null if the payload is malformed, or its path is empty, too long or has a loop. */
function decode<Request extends { readonly path: readonly number[] }>(
  payload: Uint8Array,
  read: (reader: ByteReader) => Request,
): Request | null {
  if (payload.length > MAX_HANDSHAKE_FRAME_BYTES) return null;
  try {
    const request = read(new ByteReader(payload));
    const { length } = request.path;
    return length > 0 && length <= MAX_RELAYS + 1 && new Set(request.path).size === length ? request : null;
  } catch (error) {
    if (error instanceof PolderError) return null;
    throw error;
  }
}

function writeIds(writer: ByteWriter, ids: readonly number[]): void {
  writer.varint(ids.length);
  for (const id of ids) writer.varint(id);
}

function readIds(reader: ByteReader): number[] {
  const ids: number[] = [];
  for (let count = reader.varint(); count > 0; count--) ids.push(reader.varint());
  return ids;
}
