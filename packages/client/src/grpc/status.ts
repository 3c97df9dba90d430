import { brandClass } from '../support/brand.ts';

/** The gRPC status codes that Polder uses (gRPC's `statuscodes.md`). */
export const GrpcCode = {
  ok: 0,
  cancelled: 1,
  unknown: 2,
  invalidArgument: 3,
  deadlineExceeded: 4,
  notFound: 5,
  permissionDenied: 7,
  resourceExhausted: 8,
  failedPrecondition: 9,
  aborted: 10,
  outOfRange: 11,
  unimplemented: 12,
  internal: 13,
  unavailable: 14,
  dataLoss: 15,
  unauthenticated: 16,
} as const;

/** A protobuf message with structured details about an error. */
export interface GrpcDetail {
  /** Message type, such as `polder.registers.v1.Failure`. */
  readonly type: string;
  readonly value: Uint8Array;
}

interface GrpcErrorOptions {
  readonly neverSent?: boolean;
  /** Sets `GrpcError.mayBeCertificateRejection`. */
  readonly mayBeUntrusted?: boolean;
  readonly cause?: unknown;
  readonly details?: readonly GrpcDetail[];
}

/** A call that ended with a status other than OK. */
export class GrpcError extends Error {
  override readonly name = 'GrpcError';
  readonly code: number;
  /** True only if the server definitely never processed the request, which therefore had no effect. */
  readonly neverSent: boolean;
  /** The server closed a TLS connection without an alert: it may have rejected the client's certificate, or stopped. */
  readonly mayBeCertificateRejection: boolean;
  readonly details: readonly GrpcDetail[];

  constructor(code: number, message: string, options?: GrpcErrorOptions) {
    super(message, options?.cause === undefined ? undefined : { cause: options.cause });
    this.code = code;
    this.neverSent = options?.neverSent ?? false;
    this.mayBeCertificateRejection = options?.mayBeUntrusted ?? false;
    this.details = options?.details ?? [];
  }

  static {
    brandClass(this, 'GrpcError');
  }
}

/** Encodes `grpc-message`: printable ASCII except '%' stays as it is, other bytes are percent-encoded. */
export function encodeGrpcMessage(message: string): string {
  let encoded = '';
  for (const byte of new TextEncoder().encode(message)) {
    const isUnescaped = byte >= 0x20 && byte <= 0x7e && byte !== 0x25;
    encoded += isUnescaped ? String.fromCharCode(byte) : `%${byte.toString(16).toUpperCase().padStart(2, '0')}`;
  }
  return encoded;
}

/**
 * Decodes `grpc-message`. Returns the input unchanged if it is malformed, so that a decoding error does not mask the
 * server's error.
 */
export function decodeGrpcMessage(encoded: string): string {
  try {
    return decodeURIComponent(encoded);
  } catch {
    return encoded;
  }
}

const UNIT_MS: Readonly<Record<string, number>> = { H: 3_600_000, M: 60_000, S: 1000, m: 1, u: 1e-3, n: 1e-6 };

/**
 * Converts the `grpc-timeout` header to milliseconds, clamped to the range that `setTimeout` supports. Returns null if
 * the header is malformed.
 */
export function parseGrpcTimeout(value: string): number | null {
  const match = /^(\d{1,8})([HMSmun])$/.exec(value);
  if (match === null) return null;
  const milliseconds = Number(match[1]) * (UNIT_MS[match[2] ?? ''] ?? 0);
  return Math.min(Math.max(Math.ceil(milliseconds), 1), 2 ** 31 - 1);
}

export function formatGrpcTimeout(timeoutMs: number): string {
  const wholeMs = Math.max(1, Math.ceil(timeoutMs));
  return wholeMs < 1e8 ? `${wholeMs}m` : `${Math.min(Math.ceil(wholeMs / 1000), 99_999_999)}S`;
}
