import { describe, expect, it } from 'vitest';
import { text, utf8 } from '../../../base/bytes.ts';
import { bytesToSign } from '../../../consensus/pbft/codec.ts';
import { PbftClient, type Reply, type Request } from '../../../consensus/pbft/index.ts';
import { createSigner } from './frames.ts';
import { FIRST_CLIENT_ID, MS } from './manual-cluster.ts';

function newClient() {
  const sent: { to: number; request: Request }[] = [];
  const results: string[] = [];
  const client = new PbftClient({
    client: FIRST_CLIENT_ID,
    members: [1, 2, 3, 4],
    signer: createSigner(FIRST_CLIENT_ID),
    firstTimestamp: 10,
    retryTimeoutUs: 100 * MS,
    send: (to, request) => sent.push({ to, request }),
    onResult: (result) => results.push(text(result)),
  });
  const reply = (member: number, result: string, overrides: Partial<Reply> = {}): void => {
    const unsigned = {
      type: 'reply',
      member,
      view: 2,
      client: FIRST_CLIENT_ID,
      timestamp: 10,
      result: utf8(result),
      ...overrides,
    } as const;
    client.onReply({ signature: createSigner(member).sign(bytesToSign(unsigned)), ...unsigned });
  };
  return { client, sent, results, reply };
}

describe('a client of PBFT (§4.1)', () => {
  it('resends to the new primary immediately, and only once, when it learns of a later view (PB27)', () => {
    const { client, sent } = newClient();
    client.adoptView(1);
    client.submit(0, utf8('question'));
    for (const view of [0, 1, 2, 2]) client.adoptView(view);
    expect(sent.map(({ to }) => to)).toEqual([2, 3]);
  });

  it('accepts a result that f + 1 members returned, and counts each member once (B9, PB20)', () => {
    const { client, results, reply } = newClient();
    client.submit(0, utf8('question'));
    reply(4, 'false');
    reply(4, 'false');
    reply(3, 'false', { signature: new Uint8Array(8) });
    reply(9, 'false');
    reply(1, 'true');
    expect(results).toEqual([]);
    reply(2, 'true');
    expect(results).toEqual(['true']);
    expect(client.isIdle).toBe(true);
  });

  it('ignores a reply to another request (PB20)', () => {
    const { client, results, reply } = newClient();
    client.submit(0, utf8('question'));
    reply(1, 'true');
    reply(2, 'true', { timestamp: 9 });
    expect(results).toEqual([]);
  });

  it('sends to the last known primary, then broadcasts with exponential backoff', () => {
    const { client, sent, reply } = newClient();
    client.submit(0, utf8('question'));
    expect(sent.map(({ to }) => to)).toEqual([1]);
    client.onTick(99 * MS);
    client.onTick(100 * MS);
    expect(sent.map(({ to }) => to)).toEqual([1, 1, 2, 3, 4]);
    expect(client.deadlineUs).toBe(300 * MS);
    reply(1, 'true');
    reply(2, 'true');
    expect(client.deadlineUs).toBe(Number.POSITIVE_INFINITY);
    client.submit(300 * MS, utf8('another'));
    expect(sent.at(-1)).toMatchObject({ to: 3, request: { timestamp: 11 } });
  });
});
