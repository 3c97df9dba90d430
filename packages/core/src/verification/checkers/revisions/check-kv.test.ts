import * as fc from 'fast-check';
import { describe, expect, test } from 'vitest';
import { createRandomInt, type RandomInt } from '../../../../test/verification/checkers/clients.ts';
import { text, utf8 } from '../../../base/bytes.ts';
import { encodeKvRequest } from '../../../kv/codec.ts';
import type { KvRequest, RequestOp, ResponseOp } from '../../../kv/request.ts';
import { KvStateMachine } from '../../../kv/state-machine.ts';
import { checkKv, formatHistory, type HistoryEvent } from '../index.ts';
import type { KvHistoryRequest, KvHistoryResponse } from './kv-operation.ts';
import { KvState, responseMatches } from './kv-state.ts';

/** Polder's own store, adapted to the checker's request and response format. */
class Store {
  readonly #machine = new KvStateMachine();
  #sequence = 0;

  execute(kvRequest: KvHistoryRequest): KvHistoryResponse {
    const origin = { member: 1, boot: 1, sequence: ++this.#sequence, acknowledgedThrough: 0 };
    const command = encodeKvRequest(toRequest(kvRequest));
    const result = this.#machine.apply({ term: 1, index: this.#machine.appliedIndex() + 1, origin, command });
    if (result?.type !== 'ok') throw new Error('the store rejected the request');
    return { ...toResponse(result.response as ResponseOp), revision: result.response.header.revision };
  }
}

function toRequest(kvRequest: KvHistoryRequest): KvRequest & RequestOp {
  switch (kvRequest.f) {
    case 'put':
      return { type: 'put', key: utf8(kvRequest.key), value: utf8(kvRequest.value) };
    case 'range': {
      const { key, end = '', limit = 0, revision = 0, countOnly = false, keysOnly = false } = kvRequest;
      return { type: 'range', key: utf8(key), rangeEnd: utf8(end), limit, revision, countOnly, keysOnly };
    }
    case 'deleteRange':
      return { type: 'deleteRange', key: utf8(kvRequest.key), rangeEnd: utf8(kvRequest.end ?? '') };
    case 'txn': {
      const compare = kvRequest.compare.map(({ key, target, result, operand }) => {
        const commonFields = { key: utf8(key), result };
        switch (target) {
          case 'value':
            return { ...commonFields, target, value: utf8(String(operand)) };
          case 'version':
            return { ...commonFields, target, version: Number(operand) };
          case 'create':
            return { ...commonFields, target, createRevision: Number(operand) };
          case 'mod':
            return { ...commonFields, target, modRevision: Number(operand) };
        }
      });
      return {
        type: 'txn',
        compare,
        success: kvRequest.success.map(toRequest),
        failure: kvRequest.failure.map(toRequest),
      };
    }
  }
}

function toResponse(response: ResponseOp): KvHistoryResponse {
  switch (response.type) {
    case 'put':
      return {};
    case 'range': {
      const keysOnly = response.kvs.every((kv) => kv.value.length === 0);
      const kvs = response.kvs.map(({ key, value, createRevision, modRevision, version }) => {
        const metadata = { key: text(key), createRevision, modRevision, version };
        return keysOnly ? metadata : { ...metadata, value: text(value) };
      });
      return { kvs, count: response.count };
    }
    case 'deleteRange':
      return { deleted: response.deleted };
    case 'txn':
      return { succeeded: response.succeeded, responses: response.responses.map(toResponse) };
  }
}

const key = fc.constantFrom('a', 'b', 'c');
const value = fc.constantFrom('1', '2', '3');
const put = fc.record({ f: fc.constant('put' as const), key, value });
const range = fc.record(
  {
    f: fc.constant('range' as const),
    key,
    end: fc.constantFrom('c', '\u0000'),
    limit: fc.nat(2),
    countOnly: fc.boolean(),
  },
  { requiredKeys: ['f', 'key'] },
);
const deleteRange = fc.record(
  { f: fc.constant('deleteRange' as const), key, end: fc.constantFrom('c', '\u0000') },
  { requiredKeys: ['f', 'key'] },
);
const comparison = fc.constantFrom('equal' as const, 'notEqual' as const, 'greater' as const, 'less' as const);
const compare = fc.oneof(
  fc.record({ key, target: fc.constant('value' as const), result: comparison, operand: value }),
  fc.record({
    key,
    target: fc.constantFrom('version' as const, 'mod' as const, 'create' as const),
    result: comparison,
    operand: fc.nat(4),
  }),
);
const branch = fc.oneof(fc.constant([]), fc.tuple(put), fc.tuple(range), fc.tuple(deleteRange), fc.tuple(range, put));
const txn = fc.record({
  f: fc.constant('txn' as const),
  compare: fc.array(compare, { maxLength: 2 }),
  success: branch,
  failure: branch,
});
/** A put followed by a nested transaction. The nested compare must see the state from before the put. */
const nestedTxn = fc.tuple(txn, comparison, fc.nat(2)).map(([inner, result, operand]): KvHistoryRequest => {
  const compare = [{ key: 'd', target: 'version' as const, result, operand }];
  const success: KvHistoryRequest[] = [
    { f: 'put', key: 'd', value: '1' },
    { ...inner, compare },
  ];
  return { f: 'txn', compare: [], success, failure: [] };
});
const request: fc.Arbitrary<KvHistoryRequest> = fc.oneof(put, range, deleteRange, txn);

type Outcome = 'ok' | 'info';

/**
 * Generates a history of concurrent clients. A successful operation takes effect before it returns. A timed-out
 * operation may take effect later, or never.
 */
function generateHistory(
  randomInt: RandomInt,
  requests: readonly KvHistoryRequest[],
  concurrency: number,
  timeoutPercent: number,
): HistoryEvent[] {
  const store = new Store();
  const events: HistoryEvent[] = [];
  type InFlightOperation = { process: number; kvRequest: KvHistoryRequest; response: KvHistoryResponse | null };
  const running: InFlightOperation[] = [];
  const timedOut: InFlightOperation[] = [];
  const emit = (process: number, type: HistoryEvent['type'], f: string, value: unknown): void => {
    events.push({ index: events.length, process, type, f, key: '', value, time: 0 });
  };
  for (let startedCount = 0; startedCount < requests.length || running.length > 0;) {
    const lateOperation = timedOut[randomInt(10)];
    if (lateOperation !== undefined && lateOperation.response === null)
      lateOperation.response = store.execute(lateOperation.kvRequest);
    if (startedCount < requests.length && running.length < concurrency && randomInt(2) === 0) {
      const kvRequest = requests[startedCount] as KvHistoryRequest;
      emit(startedCount, 'invoke', kvRequest.f, kvRequest);
      running.push({ process: startedCount++, kvRequest, response: null });
      continue;
    }
    const index = randomInt(concurrency);
    const operation = running[index];
    if (operation === undefined) continue;
    const outcome: Outcome | null =
      randomInt(100) < timeoutPercent ? 'info' : operation.response === null ? null : 'ok';
    if (outcome === null) {
      operation.response = store.execute(operation.kvRequest);
      continue;
    }
    running.splice(index, 1);
    emit(
      operation.process,
      outcome,
      operation.kvRequest.f,
      outcome === 'ok' ? operation.response : operation.kvRequest,
    );
    if (outcome === 'info') timedOut.push(operation);
  }
  return events;
}

/**
 * A reference checker that tries every subset of the indeterminate operations in every order. Its only assumption is
 * that each change increments the revision.
 */
function isLinearizable(events: readonly HistoryEvent[], length = events.length): boolean {
  const spans = events.slice(0, length).flatMap((invoke, invokeIndex) => {
    if (invoke.type !== 'invoke') return [];
    const completionIndex = events.findIndex((other, index) => index > invokeIndex && other.process === invoke.process);
    const completion = events[completionIndex];
    if (completion?.type === 'fail') return [];
    const kvRequest = { ...(invoke.value as object), f: invoke.f } as KvHistoryRequest;
    const isRequired = completion?.type === 'ok' && completionIndex < length;
    const response = isRequired ? (completion.value as KvHistoryResponse) : null;
    return [
      {
        kvRequest,
        response,
        from: invokeIndex,
        to: isRequired ? completionIndex : Number.POSITIVE_INFINITY,
        isRequired,
      },
    ];
  });
  const canLinearize = (rest: typeof spans, state: KvState): boolean => {
    if (rest.every((span) => !span.isRequired)) return true;
    return rest.some((span, i) => {
      if (rest.some((other) => other.to < span.from)) return false;
      const { state: nextState, response } = state.apply(span.kvRequest);
      if (span.response !== null && !responseMatches(span.response, response)) return false;
      return canLinearize([...rest.slice(0, i), ...rest.slice(i + 1)], nextState);
    });
  };
  return canLinearize(spans, new KvState(1));
}

test('KvState predicts the response of the real store to any request (V1)', async () => {
  await fc.assert(
    fc.property(fc.array(fc.oneof(request, nestedTxn), { maxLength: 12 }), (requests) => {
      const store = new Store();
      let state = new KvState(1);
      for (const kvRequest of requests) {
        const expected = state.apply(kvRequest);
        const response = store.execute(kvRequest);
        expect(
          responseMatches(response, expected.response),
          JSON.stringify({ asked: kvRequest, answered: response, right: expected.response }),
        ).toBe(true);
        expect(response.revision).toBe(expected.response.revision);
        state = expected.state;
      }
    }),
    { seed: 3, numRuns: 400 },
  );
});

describe('the verdict matches brute force (V2)', () => {
  const history = fc.tuple(fc.array(request, { minLength: 2, maxLength: 5 }), fc.nat(1_000_000));

  test('accepts histories of concurrent clients with timeouts (D6)', async () => {
    await fc.assert(
      fc.property(history, ([requests, seed]) => {
        const events = generateHistory(createRandomInt(seed), requests, 3, 12);
        if (!events.some((event) => event.type === 'ok')) return;
        expect(checkKv(events).result, formatHistory(events)).toBe('valid');
        expect(isLinearizable(events)).toBe(true);
      }),
      { seed: 5, numRuns: 400 },
    );
  });

  test('agrees on histories with an altered response, and reports the shortest invalid prefix', async () => {
    let invalidCount = 0;
    await fc.assert(
      fc.property(history, fc.nat(100), fc.nat(100), ([requests, seed], victimChoice, mutationChoice) => {
        const events = generateHistory(createRandomInt(seed), requests, 3, 12);
        const completions = events.filter((event) => event.type === 'ok');
        const victim = completions[victimChoice % completions.length];
        const other = completions[mutationChoice % completions.length];
        if (victim === undefined || other === undefined) return;
        const alteredResponse = {
          ...(victim.value as object),
          ...(mutationChoice % 2 === 0
            ? { revision: ((victim.value as KvHistoryResponse).revision as number) - 1 }
            : {}),
          ...(mutationChoice % 2 === 1 && victim.f === other.f && victim.f !== 'txn' ? (other.value as object) : {}),
        };
        const altered = events.map((event) => (event === victim ? { ...event, value: alteredResponse } : event));
        const verdict = checkKv(altered);
        expect(verdict.result === 'valid', formatHistory(altered)).toBe(isLinearizable(altered));
        if (verdict.violation === undefined) return;
        invalidCount++;
        const { prefixLength } = verdict.violation;
        expect(isLinearizable(altered, prefixLength), `${prefixLength} of ${formatHistory(altered)}`).toBe(false);
        expect(isLinearizable(altered, prefixLength - 1), `${prefixLength} of ${formatHistory(altered)}`).toBe(true);
      }),
      { seed: 9, numRuns: 800 },
    );
    expect(invalidCount).toBeGreaterThan(100);
  });
});

describe('checkKv on example histories (V3)', () => {
  type EventTuple = [number, HistoryEvent['type'], string, unknown];
  const history = (...events: EventTuple[]): HistoryEvent[] =>
    events.map(([process, type, f, value], index) => ({ index, process, type, f, key: '', value, time: index }));
  const putA = (process: number, value: string, revision?: number): EventTuple[] => [
    [process, 'invoke', 'put', { key: 'a', value }],
    revision === undefined ? [process, 'info', 'put', null] : [process, 'ok', 'put', { revision }],
  ];
  const readA = (
    process: number,
    revision: number,
    value: string | null,
    modRevision: number,
    options = {},
  ): EventTuple[] => [
    [process, 'invoke', 'range', { key: 'a', ...options }],
    [process, 'ok', 'range', { revision, kvs: value === null ? [] : [{ key: 'a', value, modRevision }] }],
  ];

  test('a long history with indeterminate writes is valid, and invalid once a write is removed', async () => {
    const requests = await fc.sample(request, { seed: 1, numRuns: 400 });
    const events = generateHistory(createRandomInt(1), requests, 5, 3);
    expect(events.some((event) => event.type === 'info')).toBe(true);
    const verdict = checkKv(events);
    expect(verdict.reason ?? verdict.violation?.sentence ?? '').toBe('');
    const writes = events.filter((event) => event.f === 'put' && event.type === 'ok');
    const removedWrite = writes[Math.floor(writes.length / 2)];
    const remainingEvents = events.filter((event) => event.process !== removedWrite?.process);
    expect(checkKv(remainingEvents).result).toBe('invalid');
  });

  test('an indeterminate write can account for at most one revision that no acknowledged write created (D6)', () => {
    expect(checkKv(history(...putA(1, 'x'), ...putA(2, 'y', 3), ...readA(3, 3, 'y', 3))).result).toBe('valid');
    expect(checkKv(history(...putA(1, 'x'), ...putA(2, 'y', 4))).result).toBe('invalid');
    expect(checkKv(history(...putA(2, 'y', 3))).violation?.sentence).toContain('no write can have made revision 2');
  });

  test('reads identify which indeterminate write created each revision, so the search stays small', () => {
    const indeterminateWrites = Array.from({ length: 30 }, (_, i) => putA(i, `v${i}`)).flat();
    const reads = Array.from({ length: 30 }, (_, i) => readA(100 + i, i + 2, `v${i}`, i + 2)).flat();
    const verdict = checkKv(history(...indeterminateWrites, ...reads));
    expect(verdict.result).toBe('valid');
    expect(verdict.states).toBeLessThan(1000);
  });

  test('an indeterminate write cannot account for a revision that predates its invocation', () => {
    const read = readA(3, 3, 'y', 3);
    expect(checkKv(history(...putA(2, 'y', 3), ...read, ...putA(1, 'x'))).result).toBe('invalid');
  });

  test('a read is stale if a newer revision was returned before the read began', () => {
    const stale = history(...putA(1, 'x', 2), ...putA(2, 'y', 3), ...readA(3, 2, 'x', 2));
    const { result, violation } = checkKv(stale);
    expect(result).toBe('invalid');
    expect(violation).toMatchObject({ prefixLength: 6, operation: { process: 3 } });
    expect(violation?.sentence).toContain("process 2's put of event 2 had returned at revision 3 before that began");
  });

  test('a serializable read may be stale, but not wrong', () => {
    const staleReadHistory = (value: string): HistoryEvent[] =>
      history(...putA(1, 'x', 2), ...putA(2, 'y', 3), ...readA(3, 2, value, 2, { serializable: true }));
    expect(checkKv(staleReadHistory('x')).result).toBe('valid');
    expect(checkKv(staleReadHistory('y')).result).toBe('invalid');
  });

  test('two writes cannot create the same revision', () => {
    const { result, violation } = checkKv(history(...putA(1, 'x', 2), ...putA(2, 'y', 2)));
    expect(result).toBe('invalid');
    expect(violation?.sentence).toContain('claimed by two writes');
  });

  test('a transaction creates one revision, and its compare is checked', () => {
    const txnRequest = {
      compare: [{ key: 'a', target: 'mod', result: 'equal', operand: 2 }],
      success: [{ f: 'put', key: 'a', value: 'z' }],
      failure: [{ f: 'range', key: 'a' }],
    };
    const historyWithTxn = (succeeded: boolean, revision: number, responses: unknown[]): HistoryEvent[] =>
      history(
        ...putA(1, 'x', 2),
        [2, 'invoke', 'txn', txnRequest],
        [2, 'ok', 'txn', { revision, succeeded, responses }],
      );
    expect(checkKv(historyWithTxn(true, 3, [{}])).result).toBe('valid');
    expect(checkKv(historyWithTxn(false, 2, [{ kvs: [{ key: 'a', value: 'x' }] }])).result).toBe('invalid');
  });

  test('an empty history gets the verdict unknown (D5)', () => {
    expect(checkKv([])).toMatchObject({ result: 'unknown', reason: expect.stringContaining('only 0 operations') });
  });

  test("the error for a malformed request or response gives the event's position (V4)", () => {
    const malformedCases: [EventTuple[], RegExp][] = [
      [[[1, 'invoke', 'write', 1]], /^the event at position 0 has the unknown f "write"/],
      [[[1, 'invoke', 'put', { key: 'a' }]], /^the event at position 0 is a put without its "value"/],
      [
        [
          [1, 'invoke', 'range', { key: 'a' }],
          [1, 'ok', 'range', {}],
        ],
        /^the event at position 1 .* without its revision/,
      ],
      [
        [
          [1, 'invoke', 'deleteRange', { key: 'a' }],
          [1, 'ok', 'deleteRange', { revision: 2 }],
        ],
        /without "deleted"/,
      ],
      [
        [[1, 'invoke', 'txn', { compare: [], success: [] }]],
        /^the event at position 0 is a txn without its list "failure"/,
      ],
    ];
    for (const [events, message] of malformedCases) expect(() => checkKv(history(...events))).toThrow(message);
  });
});
