import { canonicalJson, type HistoryEvent, type Operation } from '../history.ts';
import type { KvHistoryRequest, KvHistoryResponse } from './kv-operation.ts';

/** An operation that succeeded, or whose outcome is unknown. */
export interface Call {
  readonly operation: Operation;
  readonly request: KvHistoryRequest;
  /** The canonical JSON of the request, which identifies equal requests. */
  readonly requestKey: string;
  /** The response, or null if the outcome is unknown. */
  readonly response: KvHistoryResponse | null;
  /** Whether the response shows that the operation created a new revision. */
  readonly didWrite: boolean;
  /** Whether the request contains a put or a delete. */
  readonly mayWrite: boolean;
}

/** Returns the calls of a valid history. Operations that definitely did not happen are left out. */
export function toCalls(history: readonly HistoryEvent[], operations: readonly Operation[]): Call[] {
  const calls: Call[] = [];
  for (const operation of operations) {
    const { f, outcome, invokedAt, completedAt } = operation;
    if (outcome === 'fail') continue;
    const request = { ...(history[invokedAt]?.value as object), f } as KvHistoryRequest;
    const response = outcome === 'ok' ? (history[completedAt]?.value as KvHistoryResponse) : null;
    const wrote = response !== null && didWrite(request, response);
    calls.push({
      operation,
      request,
      requestKey: canonicalJson(request),
      response,
      didWrite: wrote,
      mayWrite: mayWrite(request),
    });
  }
  return calls;
}

function mayWrite(request: KvHistoryRequest): boolean {
  switch (request.f) {
    case 'put':
    case 'deleteRange':
      return true;
    case 'range':
      return false;
    case 'txn':
      return [...request.success, ...request.failure].some(mayWrite);
  }
}

function didWrite(request: KvHistoryRequest, response: KvHistoryResponse): boolean {
  switch (request.f) {
    case 'put':
      return true;
    case 'range':
      return false;
    case 'deleteRange':
      return (response.deleted ?? 0) > 0;
    case 'txn': {
      const branch = response.succeeded === true ? request.success : request.failure;
      return branch.some((each, i) => didWrite(each, response.responses?.[i] ?? {}));
    }
  }
}
