/** The status detail in which a member reports its limits when it rejects a request as too large. */
import { RequestLimits as Message } from '../generated/polder/store/v1/limits.ts';
import type { RequestLimits } from '../support/request-limits.ts';
import { type GrpcDetail, GrpcError } from './status.ts';

const TYPE = 'polder.store.v1.RequestLimits';

export function encodeLimitsDetail({ txnOps, requestBytes }: RequestLimits): GrpcDetail {
  return { type: TYPE, value: Message.encode({ txnOps: BigInt(txnOps), requestBytes: BigInt(requestBytes) }).finish() };
}

export function findLimitsDetail(error: unknown): RequestLimits | undefined {
  const detail = error instanceof GrpcError ? error.details.find(({ type }) => type === TYPE) : undefined;
  if (detail === undefined) return undefined;
  const { txnOps, requestBytes } = Message.decode(detail.value);
  return { txnOps: Number(txnOps), requestBytes: Number(requestBytes) };
}
