/** Tests a follower that forwards lease keep-alives to the leader. The test plays the leader's part. */
import { Lessor } from '@polder/core/kv/internal';
import { expect, test } from 'vitest';
import { SYSTEM_CLOCK } from '../../base/clock.ts';
import { decodeLeaseFrame, encodeLeaseFrame } from './frames.ts';
import { type LeaseHost, LeaseKeeper } from './lease-keeper.ts';

const LONG_TIMEOUT = { timeoutMs: 200_000 };

function createFollower() {
  const sent: { readonly to: number; readonly requestId: number }[] = [];
  const status = { role: 'follower', leader: 2 };
  let frameListener: (from: number, directoryId: number, frame: Uint8Array) => void;
  let close: () => Promise<void>;
  const host = {
    options: { clock: SYSTEM_CLOCK },
    status: () => status,
    onClose: (listener: typeof close) => {
      close = listener;
    },
    links: {
      openChannel: (_: number, listener: typeof frameListener) => {
        frameListener = listener;
        return {
          send: (to: number, frame: Uint8Array) =>
            sent.push({ to, requestId: decodeLeaseFrame(frame)?.requestId ?? 0 }),
        };
      },
    },
  };
  const deliver = (frame: Uint8Array): void => frameListener(2, 0, frame);
  return {
    keeper: new LeaseKeeper(host as unknown as LeaseHost, new Lessor()),
    sent,
    status,
    deliver,
    respond: (responder: number, seconds: number) =>
      deliver(
        encodeLeaseFrame({
          type: 'response',
          requestId: sent.find((each) => each.to === responder)?.requestId ?? 0,
          seconds,
        }),
      ),
    close: () => close(),
  };
}

test('a keep-alive without a response is retried at the new leader, and the first response counts', async () => {
  const { keeper, sent, status, respond } = createFollower();
  const renewal = keeper.keepAlive(7n, LONG_TIMEOUT);
  status.leader = 3;
  const originalPush = sent.push.bind(sent);
  sent.push = (request) => {
    const length = originalPush(request);
    respond(3, 0);
    respond(2, 60);
    return length;
  };
  expect(await renewal).toBe(0);
});

test('malformed frames and request types from newer releases are ignored', async () => {
  const { keeper, sent, deliver, respond } = createFollower();
  const renewal = keeper.keepAlive(7n, LONG_TIMEOUT);
  deliver(new Uint8Array(0));
  deliver(Uint8Array.of(99, 1));
  respond(2, 60);
  expect([await renewal, sent.length]).toEqual([60, 1]);
});

test('a keep-alive in flight has an unknown outcome when its member stops', async () => {
  const { keeper, close } = createFollower();
  const renewal = keeper.keepAlive(7n, LONG_TIMEOUT);
  await close();
  await expect(renewal).rejects.toMatchObject({ code: 'Stopped', outcome: 'unknown' });
});
