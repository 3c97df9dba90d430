/** A response that is too large to encode or buffer as a whole. It is sent in chunks. */
export interface LongResponse {
  /** Length of the message, which gRPC sends first. */
  readonly length: number;
  /** Whether each chunk consists of whole fields, and so is a valid message on its own. */
  readonly isFieldAligned: boolean;
  /** Bytes that are buffered until the client reads them. */
  readonly bufferedBytes: number;
  /** Resolves with the next chunk, or null at the end. */
  next(): Promise<Uint8Array | null>;
  /** Releases the response's resources. It must always be called, even after the last chunk, and is idempotent. */
  close(): void;
}

/** Returns gRPC's 5-byte message prefix: the compression flag (0), then the big-endian length. */
export function encodeMessagePrefix({ length }: LongResponse): Uint8Array {
  const prefix = new Uint8Array(5);
  new DataView(prefix.buffer).setUint32(1, length);
  return prefix;
}
