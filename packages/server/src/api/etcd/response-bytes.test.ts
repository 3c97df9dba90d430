import {
  PutResponse,
  RangeResponse,
  SnapshotResponse,
  WatchResponse,
} from '@polder/client/internal/generated/etcdserverpb/rpc';
import { Event_EventType as EventType } from '@polder/client/internal/generated/mvccpb/kv';
import type { KeyValue, WatchEvent } from '@polder/core/kv/internal';
import * as fc from 'fast-check';
import { expect, it } from 'vitest';
import { ETCD_VERSION } from './errors.ts';
import {
  encodePutResponse,
  encodeRangeResponse,
  encodeSnapshotResponsePrefix,
  encodeWatchEvents,
  encodeWatchResponsePrefix,
  type HeaderFields,
} from './response-bytes.ts';
import { keyValueToWire as pairToWire, putToWire, rangeToWire } from './to-wire.ts';

const naturalNumber = fc.oneof(fc.constant(0), fc.nat(300), fc.maxSafeNat());
const id = fc.oneof(fc.constant(0n), fc.bigInt(0n, 2n ** 64n - 1n));
const bytes = fc.uint8Array({ maxLength: 300 });
const keyValue: fc.Arbitrary<KeyValue> = fc.record({
  key: bytes,
  createRevision: naturalNumber,
  modRevision: naturalNumber,
  version: naturalNumber,
  value: bytes,
  lease: fc.oneof(fc.constant(0n), fc.bigInt(-(2n ** 63n), 2n ** 63n - 1n)),
});
const header: fc.Arbitrary<HeaderFields> = fc.record({
  clusterId: id,
  memberId: id,
  revision: naturalNumber,
  term: naturalNumber,
});

function wireHeader({ clusterId, memberId, revision, term }: HeaderFields) {
  return { clusterId, memberId, revision: BigInt(revision), raftTerm: BigInt(term) };
}

it('a put response matches the generated encoder’s output byte for byte', async () => {
  await fc.assert(
    fc.property(header, fc.option(keyValue), (fields, prevKv) => {
      const response = { type: 'put', header: { revision: fields.revision }, prevKv } as const;
      const expected = PutResponse.encode(putToWire(response, wireHeader(fields))).finish();
      expect([...encodePutResponse(response, fields)]).toEqual([...expected]);
    }),
  );
});

it('a range response matches the generated encoder’s output byte for byte', async () => {
  await fc.assert(
    fc.property(
      header,
      fc.array(keyValue, { maxLength: 5 }),
      fc.boolean(),
      naturalNumber,
      (fields, kvs, more, count) => {
        const response = { type: 'range', header: { revision: fields.revision }, kvs, more, count } as const;
        const expected = RangeResponse.encode(rangeToWire(response, wireHeader(fields))).finish();
        expect([...encodeRangeResponse(response, fields)]).toEqual([...expected]);
      },
    ),
  );
});

const emptyPair: KeyValue = {
  key: new Uint8Array(0),
  createRevision: 0,
  modRevision: 0,
  version: 0,
  value: new Uint8Array(0),
  lease: 0n,
};
const commonEventFields = { key: bytes, revision: naturalNumber, previous: fc.option(keyValue) };
const event: fc.Arbitrary<WatchEvent> = fc.oneof(
  fc.record({ type: fc.constant('put' as const), kv: keyValue, ...commonEventFields }),
  fc.record({ type: fc.constant('delete' as const), ...commonEventFields }),
);

it('watch events match the generated encoder’s output byte for byte', async () => {
  await fc.assert(
    fc.property(header, id, fc.boolean(), fc.array(event, { maxLength: 5 }), (fields, watchId, fragment, events) => {
      const response: WatchResponse = {
        ...WatchResponse.decode(new Uint8Array(0)),
        header: wireHeader(fields),
        watchId: BigInt.asIntN(64, watchId),
        fragment,
        events: events.map((each) => ({
          type: each.type === 'put' ? EventType.PUT : EventType.DELETE,
          kv: pairToWire(each.type === 'put' ? each.kv : { ...emptyPair, key: each.key, modRevision: each.revision }),
          prevKv: each.previous === null ? undefined : pairToWire(each.previous),
        })),
      };
      const expected = WatchResponse.encode(response).finish();
      const prefix = encodeWatchResponsePrefix(fields, response.watchId, fragment);
      expect([...prefix, ...encodeWatchEvents(events)]).toEqual([...expected]);
    }),
  );
});

it('the generated decoder accepts our encoding of a backup chunk', async () => {
  await fc.assert(
    fc.property(naturalNumber, fc.uint8Array({ minLength: 1, maxLength: 300 }), (remaining, blob) => {
      const bytes = Uint8Array.from([...encodeSnapshotResponsePrefix(remaining, blob.length), ...blob]);
      const expected = { header: undefined, remainingBytes: BigInt(remaining), blob, version: ETCD_VERSION };
      expect(SnapshotResponse.decode(bytes)).toEqual(expected);
    }),
  );
});
