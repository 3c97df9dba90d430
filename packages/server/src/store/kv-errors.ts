import { brandClass } from '@polder/core/internal';
import {
  checkKvRequest,
  KV_ERRORS,
  type KvErrorCode,
  type KvRequest,
  type KvResponse,
  type KvResult,
  type RequestLimits,
} from '@polder/core/kv/internal';
import { OperationError } from '../base/errors.ts';

/**
 * The store rejected a request, and nothing was changed. `code` is the capitalized `reason`: `emptyKey` becomes
 * `EmptyKey`.
 */
export class KvError extends OperationError {
  readonly reason: KvErrorCode;
  /** The member's limits, if the request exceeds them. */
  declare readonly limits?: RequestLimits;

  constructor(reason: KvErrorCode, limits?: RequestLimits) {
    super(`${reason.charAt(0).toUpperCase()}${reason.slice(1)}`, 'notApplied', KV_ERRORS[reason].text);
    this.reason = reason;
    if (limits !== undefined && (reason === 'tooManyOps' || reason === 'requestTooLarge')) this.limits = { ...limits };
  }

  static {
    brandClass(this, 'KvError');
  }
}

/** Throws a `KvError` if the request is malformed or too large. */
export function checkRequest(request: KvRequest, limits?: RequestLimits): void {
  const problem = checkKvRequest(request, limits);
  if (problem !== null) throw new KvError(problem, limits);
}

/** Returns the response, which must have the given type. Throws a `KvError` if the store rejected the request. */
export function unwrapResponse<Type extends KvResponse['type']>(
  result: KvResult,
  type: Type,
): Extract<KvResponse, { type: Type }> {
  if (result.type === 'error') throw new KvError(result.code);
  const { response } = result;
  if (response.type !== type)
    throw new TypeError(`expected a response of type ${type} from the store, but got ${response.type}`);
  return response as Extract<KvResponse, { type: Type }>;
}
