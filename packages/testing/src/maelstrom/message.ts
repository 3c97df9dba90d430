/** Maelstrom's message bodies and error codes. */
import { brandClass } from '@polder/core/base/internal';

/** A message without its sender and receiver. */
export interface Body {
  readonly type: string;
  readonly msg_id?: number;
  readonly in_reply_to?: number;
  // The other fields depend on the message type.
  // oxlint-disable-next-line typescript/no-explicit-any
  readonly [field: string]: any;
}

export const ErrorCode = {
  timeout: 0,
  nodeNotFound: 1,
  notSupported: 10,
  temporarilyUnavailable: 11,
  malformedRequest: 12,
  crash: 13,
  abort: 14,
  keyDoesNotExist: 20,
  keyAlreadyExists: 21,
  preconditionFailed: 22,
  txnConflict: 30,
} as const;

/** Indefinite errors leave the outcome of a request unknown. Codes that Maelstrom does not define count as such. */
const INDEFINITE_CODES: readonly number[] = [ErrorCode.timeout, ErrorCode.crash];
const KNOWN_CODES: readonly number[] = Object.values(ErrorCode);

/** Whether this error says that the request was not executed, and never will be. */
export function isDefinite(code: number): boolean {
  return KNOWN_CODES.includes(code) && !INDEFINITE_CODES.includes(code);
}

/** An error reply. `rpc` throws this error when a request fails. A handler can throw it to send an error reply. */
export class RpcError extends Error {
  override readonly name = 'RpcError';
  readonly code: number;
  /** The node that the client should be redirected to, or null. */
  readonly ask: string | null;

  constructor(code: number, text: string, redirectTo: string | null = null) {
    super(text);
    this.code = code;
    this.ask = redirectTo;
  }

  static {
    brandClass(this, 'RpcError');
  }
}
