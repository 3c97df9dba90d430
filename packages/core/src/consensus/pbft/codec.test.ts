import { describe, expect, it } from 'vitest';
import { ByteReader, encodeToBytes, utf8 } from '../../base/bytes.ts';
import { PolderError } from '../../base/error.ts';
import { randomAt } from '../../base/random.ts';
import { readPbftMessage, writePbftMessage } from './codec.ts';
import type { PbftMessage, Reply, Vote } from './message.ts';

const signature = utf8('signed');

function vote(type: Vote['type'], member: number): Vote {
  return { type, member, view: 3, sequence: 300, digest: 'digest', signature };
}

const request = { type: 'request', client: 1_000, timestamp: 7, operation: utf8('operation'), signature } as const;
const checkpoint = { type: 'checkpoint', member: 2, sequence: 256, digest: 'state', signature } as const;
const certificate = { prePrepare: vote('prePrepare', 4), prepares: [vote('prepare', 1), vote('prepare', 2)] };
const viewChange = {
  type: 'viewChange',
  member: 1,
  view: 4,
  stable: 256,
  proof: [checkpoint],
  prepared: [certificate],
  signature,
} as const;

const suspicion = { type: 'suspicion', member: 2, view: 4, executed: 300, signature } as const;

const MESSAGES: readonly (PbftMessage | Reply)[] = [
  request,
  { type: 'proposal', prePrepare: vote('prePrepare', 4), batch: [request, request] },
  vote('prepare', 1),
  vote('commit', 2),
  checkpoint,
  viewChange,
  {
    type: 'newView',
    member: 1,
    view: 4,
    viewChanges: [viewChange],
    prePrepares: [vote('prePrepare', 1)],
    signature,
  },
  { type: 'committed', commits: [vote('commit', 1)], batch: [request] },
  { type: 'stable', proof: [checkpoint] },
  { type: 'content', bytes: utf8('part') },
  { type: 'status', view: 4, active: true, executed: 300, stable: 256, missing: ['digest'] },
  { type: 'reply', member: 1, view: 4, client: 1_000, timestamp: 7, result: utf8('result'), signature },
  suspicion,
  { type: 'suspected', proof: [suspicion] },
];

function encode(message: PbftMessage | Reply): Uint8Array {
  return encodeToBytes((writer) => writePbftMessage(writer, message));
}

describe('the PBFT codec', () => {
  it.each(MESSAGES)('a $type survives a round trip (PB22)', (message) => {
    const reader = new ByteReader(encode(message));
    expect(readPbftMessage(reader)).toEqual(message);
    reader.end();
  });

  it('corrupted bytes are either decoded or rejected with a PolderError (PB22)', () => {
    let rejections = 0;
    for (let n = 0; n < 3_000; n++) {
      const bytes = encode(MESSAGES[n % MESSAGES.length] as PbftMessage);
      bytes[randomAt(1, 1, 0, n) % bytes.length] = randomAt(1, 2, 0, n) & 0xff;
      try {
        readPbftMessage(new ByteReader(bytes.subarray(0, 1 + (randomAt(1, 3, 0, n) % bytes.length))));
      } catch (error) {
        if (!(error instanceof PolderError)) throw error;
        rejections++;
      }
    }
    expect(rejections).toBeGreaterThan(1_000);
  });
});
