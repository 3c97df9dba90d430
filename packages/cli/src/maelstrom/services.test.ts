import * as fc from 'fast-check';
import { describe, expect, test } from 'vitest';
import { SeededStream, StreamPurpose } from '../chaos/seeded-stream.ts';
import type { Body } from './protocol.ts';
import {
  LastWriteWinsKeyValue,
  LinearizableKeyValue,
  MAX_VERSION_LAG,
  SequentialKeyValue,
  type Service,
  TimestampOracle,
} from './services.ts';

const read = (key: string): Body => ({ type: 'read', key });
const write = (key: string, value: unknown): Body => ({ type: 'write', key, value });
const cas = (key: string, from: unknown, to: unknown): Body => ({ type: 'cas', key, from, to });
const createSeqKv = (seed: number): Service => new SequentialKeyValue(new SeededStream(seed, StreamPurpose.sequential));
const createLwwKv = (seed: number): Service =>
  new LastWriteWinsKeyValue(new SeededStream(seed, StreamPurpose.lastWriteWins));

describe.each([
  ['lin-kv', () => new LinearizableKeyValue()],
  ['seq-kv', () => createSeqKv(1)],
])('%s', (_name, create) => {
  test('supports read, write and cas, with error 20 for a missing key and 22 for a mismatch', () => {
    const service = create();
    expect(service.handle('n1', read('x'))).toMatchObject({ type: 'error', code: 20 });
    expect(service.handle('n1', cas('x', 1, 2))).toMatchObject({ type: 'error', code: 20 });
    expect(service.handle('n1', write('x', { a: 1, b: 2 }))).toEqual({ type: 'write_ok' });
    expect(service.handle('n1', cas('x', 1, 2))).toMatchObject({ type: 'error', code: 22 });
    expect(service.handle('n1', cas('x', { b: 2, a: 1 }, 3))).toEqual({ type: 'cas_ok' });
    expect(service.handle('n1', read('x'))).toEqual({ type: 'read_ok', value: 3 });
    const created = service.handle('n1', { ...cas('y', 0, 1), create_if_not_exists: true });
    expect([created, service.handle('n1', read('y'))]).toEqual([{ type: 'cas_ok' }, { type: 'read_ok', value: 1 }]);
  });

  test('rejects unknown requests with a definite error', () => {
    expect(create().handle('n1', { type: 'delete', key: 'x' })).toMatchObject({ type: 'error', code: 10 });
    expect(create().handle('n1', { type: 'read' })).toMatchObject({ type: 'error', code: 12 });
  });
});

interface Exchange {
  readonly client: number;
  readonly request: Body;
  readonly reply: Body;
}

/**
 * Checks sequential consistency by brute force: some interleaving must preserve each client's order and reproduce every
 * response.
 */
function isSequentiallyConsistent(exchanges: readonly Exchange[]): boolean {
  const exchangesByClient = [0, 1, 2].map((client) => exchanges.filter((exchange) => exchange.client === client));
  const search = (positions: readonly number[], prefix: readonly Exchange[]): boolean => {
    if (prefix.length === exchanges.length) return true;
    return exchangesByClient.some((clientExchanges, client) => {
      const next = clientExchanges[positions[client] ?? 0];
      if (next === undefined) return false;
      const service = new LinearizableKeyValue();
      for (const { request } of prefix) service.handle('', request);
      const { type, ...rest } = service.handle('', next.request);
      const isSameReply =
        type === next.reply.type && rest['value'] === next.reply['value'] && rest['code'] === next.reply['code'];
      return isSameReply && search(positions.with(client, (positions[client] ?? 0) + 1), [...prefix, next]);
    });
  };
  return search([0, 0, 0], []);
}

describe('seq-kv is sequentially consistent, but not linearizable', () => {
  const requests = fc.oneof(
    fc.constantFrom('x', 'y').map(read),
    fc.tuple(fc.constantFrom('x', 'y'), fc.nat(1)).map(([key, value]) => write(key, value)),
    fc.tuple(fc.constantFrom('x', 'y'), fc.nat(1), fc.nat(1)).map(([key, from, to]) => cas(key, from, to)),
  );

  test('is sequentially consistent', async () => {
    await fc.assert(
      fc.property(fc.nat(), fc.array(fc.tuple(fc.nat(2), requests), { maxLength: 7 }), (seed, script) => {
        const service = createSeqKv(seed);
        const exchanges = script.map(([client, request]) => ({
          client,
          request,
          reply: service.handle(`n${client}`, request),
        }));
        return isSequentiallyConsistent(exchanges);
      }),
      { numRuns: 1_500 },
    );
  });

  test('a client may read stale values, but its reads are monotonic', () => {
    const service = createSeqKv(3);
    let [staleReads, lastValue] = [0, 0];
    for (let value = 1; value <= 200; value++) {
      service.handle('n1', write('x', value));
      const reply = service.handle('n2', read('x'));
      const readValue = reply.type === 'error' ? 0 : Number(reply['value']);
      expect(readValue).toBeGreaterThanOrEqual(lastValue);
      expect(readValue).toBeGreaterThanOrEqual(value - MAX_VERSION_LAG);
      if (readValue < value) staleReads++;
      lastValue = readValue;
    }
    expect(staleReads).toBeGreaterThan(100);
  });

  test('after its own write, a client sees all earlier writes of other clients', () => {
    const service = createSeqKv(4);
    for (let value = 1; value <= 50; value++) {
      service.handle('n1', write('x', value));
      service.handle('n2', write('fence', value));
      expect(service.handle('n2', read('x'))).toEqual({ type: 'read_ok', value });
    }
  });

  test('an overwritten value may still be read, however many writes to other keys came in between', () => {
    const service = createSeqKv(6);
    service.handle('n1', write('x', 1));
    for (let value = 0; value < 3 * MAX_VERSION_LAG; value++) service.handle('n1', write('y', value));
    service.handle('n1', write('x', 2));
    const firstReads = Array.from(
      { length: 100 },
      (_, client) => service.handle(`fresh ${client}`, read('x'))['value'],
    );
    expect(new Set(firstReads)).toEqual(new Set([1, 2]));
  });

  test('the same seed and requests give the same responses', () => {
    const responses = (seed: number): Body[] => {
      const service = createSeqKv(seed);
      return Array.from({ length: 60 }, (_, i) => service.handle(`n${i % 3}`, i % 3 === 0 ? write('x', i) : read('x')));
    };
    expect(responses(9)).toEqual(responses(9));
    expect(responses(9)).not.toEqual(responses(10));
  });
});

test('lww-kv may lose acknowledged writes, but eventually converges', () => {
  const service = createLwwKv(5);
  const sawOwnWrite = Array.from({ length: 200 }, (_, value) => {
    service.handle('n1', write('x', value));
    return service.handle('n1', read('x'))['value'] === value;
  });
  expect(sawOwnWrite).toContain(false);
  const convergedValues = (): unknown[] => {
    for (let i = 0; i < 300; i++) service.handle('n1', read('x'));
    return [...new Set(Array.from({ length: 50 }, () => service.handle('n1', read('x'))['value']))];
  };
  expect(convergedValues()).toHaveLength(1);
  service.handle('n1', write('x', 'last'));
  expect(convergedValues()).toEqual(['last']);
});

test('lin-tso counts from 0 without duplicates', () => {
  const service = new TimestampOracle();
  expect([1, 2, 3].map(() => service.handle('n1', { type: 'ts' })['ts'])).toEqual([0, 1, 2]);
  expect(service.handle('n1', { type: 'read' })).toMatchObject({ code: 10 });
});
