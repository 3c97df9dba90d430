import { expect, it } from 'vitest';
import { Simulation } from '../../../test/simulation.ts';
import { OperationError } from '../../base/errors.ts';
import { raceDeadline, sleep } from '../../base/waiting.ts';
import { LeaseKeeper } from './lease-keeper.ts';

const LOOKUP = { value: { type: 'ok', response: { type: 'leaseGet', lease: { ttlSeconds: 10 } } } };

/** Member 2 forwards to member 1, whose linearizable reads take `readMs`. */
function connectKeepers({ readMs = 0, latencyMs = 1, lostFrames = 0 }) {
  const { clock } = new Simulation(1);
  const listeners = {};
  const senders = [];
  const read = (_, limit) => raceDeadline(clock, limit, sleep(clock, readMs)).then(() => LOOKUP);
  const [, follower] = [1, 2].map((member) => {
    const send = (to, frame) => {
      if (senders.push(member) > lostFrames) clock.after(latencyMs, () => listeners[to](member, 0, frame));
    };
    const openChannel = (_, listener) => {
      listeners[member] = listener;
      return { send };
    };
    const status = () => ({ role: member === 1 ? 'leader' : 'follower', leader: 1 });
    const host = { options: { clock }, status, nowUs: () => 0, onClose() {}, links: { openChannel } };
    return new LeaseKeeper({ ...host, requests: { read } }, { isLeader: true, renew: () => true });
  });
  async function keepAlive() {
    const result = follower.keepAlive(7n).catch((error) => error);
    await clock.advance(8_000);
    return result;
  }
  return { keepAlive, senders };
}

it.each([{ readMs: 1_010 }, { readMs: 2_400 }, { latencyMs: 1_500 }, { lostFrames: 2, readMs: 1_200 }])(
  'a follower accepts a late response to a retransmitted keep-alive: %o',
  async (conditions) => {
    expect(await connectKeepers(conditions).keepAlive()).toBe(10);
  },
);

it('a prompt leader gets one request for each keep-alive', async () => {
  const { keepAlive, senders } = connectKeepers({});
  expect(await keepAlive()).toBe(10);
  expect(senders).toEqual([2, 1]);
});

it('a late response does not count for the next keep-alive', async () => {
  const { keepAlive } = connectKeepers({ latencyMs: 4_500 });
  expect(await keepAlive()).toBeInstanceOf(OperationError);
  expect(await keepAlive()).toMatchObject({ code: 'Timeout' });
});
