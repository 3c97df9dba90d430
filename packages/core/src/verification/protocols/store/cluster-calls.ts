/** Checks the requests of a hand-driven cluster, and runs its `put` and `get` to their end. */
import {
  ANYTHING,
  BYTES,
  checkArgument,
  fields,
  invalidArgument,
  looseFields,
  STRING,
} from '../../../base/argument-checks.ts';
import { PolderError } from '../../../base/error.ts';
import { decodeKvRequest, encodeKvRequest } from '../../../kv/codec.ts';
import { isReadOnly, type KvRequest, type KvResult } from '../../../kv/request.ts';
import { type SimulatedDuration, toMicroseconds } from '../../simulation/duration.ts';
import type { Simulation } from '../../simulation/simulation.ts';
import type { StoreOutcome, StoreTypes } from './types.ts';

const REQUEST = looseFields({ type: STRING, key: BYTES, value: BYTES, rangeEnd: BYTES }, 'type');
const REQUEST_USAGE =
  "cluster.put(1, 'x', '1'), or cluster.propose(1, { type: 'put', key: utf8('x'), value: utf8('1') })";
const CALL_USAGE = "cluster.get(1, 'x', { timeout: '2s' })";
const CALL_OPTIONS = /* @__PURE__ */ fields<CallOptions>({ timeout: ANYTHING });
const RETRY_US = 50_000;

export interface CallOptions {
  /** In virtual time. Default: 5 s. */
  readonly timeout?: SimulatedDuration;
}

/** Throws `InvalidArgument` for a request on which a member would fail an assertion. */
export function checkRequest(kind: 'propose' | 'read', request: KvRequest): void {
  checkArgument(REQUEST, request, 'request', REQUEST_USAGE);
  try {
    decodeKvRequest(encodeKvRequest(request));
  } catch {
    const problem = `The store has no request of the type ${JSON.stringify(request.type)} with these fields`;
    throw invalidArgument(`${problem}; the usual types are put, range, deleteRange and txn`, REQUEST_USAGE);
  }
  if (kind === 'read' && !isReadOnly(request)) throw invalidArgument('A read must not change the store', REQUEST_USAGE);
}

/**
 * Runs the simulation until a request is answered. Like the client, it repeats a request that had no effect. `send`
 * returns a function that looks up the outcome. `advice` ends the error of a failed request.
 */
export function runCall(
  simulation: Simulation<StoreTypes>,
  kind: 'propose' | 'read',
  send: () => () => StoreOutcome | undefined,
  options: CallOptions,
  advice: string,
): Extract<KvResult, { type: 'ok' }>['response'] {
  checkArgument(CALL_OPTIONS, options, 'options', CALL_USAGE);
  const endUs = simulation.nowUs + toMicroseconds(options.timeout ?? '5s', 'timeout', CALL_USAGE);
  for (;;) {
    const findOutcome = send();
    simulation.runUntil(() => findOutcome() !== undefined, endUs - simulation.nowUs);
    const outcome = findOutcome() ?? ({ type: 'rejected', reason: 'Timeout' } as const);
    if (outcome.type !== 'rejected') {
      const result = outcome.type === 'applied' ? outcome.result : outcome.answer;
      if (result.type === 'ok') return result.response;
      throw invalidArgument(`The store rejected the request with ${result.code}`, REQUEST_USAGE);
    }
    const wasRefused = outcome.reason !== 'Unknown' && outcome.reason !== 'Timeout';
    if (!wasRefused || simulation.nowUs + RETRY_US >= endUs)
      throw callError(outcome.reason, wasRefused || kind === 'read', advice);
    simulation.run(RETRY_US);
  }
}

function callError(code: string, isNotApplied: boolean, advice: string): PolderError {
  const effect = isNotApplied ? 'It had no effect' : 'It may still take effect';
  const message = `The member could not complete the request (${code}). ${effect}. Ask a running member that reaches a majority.${advice}`;
  return Object.assign(new PolderError(code, message), { outcome: isNotApplied ? 'notApplied' : 'unknown' });
}
