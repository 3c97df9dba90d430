/** Tests the leader's `LeaseKeeper` against a fake host instead of a real member. */
import { encodeKvRequest, type KvRequest, KvStateMachine, Lessor } from '@polder/core/kv/internal';
import { expect, it } from 'vitest';
import { SYSTEM_CLOCK } from '../../base/clock.ts';
import { type LeaseHost, LeaseKeeper } from './lease-keeper.ts';

const LEADER = { role: 'leader', term: 3, leader: 1 } as const;

/** A leader with a slower disk than its followers, so that it is the last member to apply committed entries. */
class SlowLeader {
  readonly #machine = new KvStateMachine();
  readonly #lessor = new Lessor();
  readonly #unappliedRequests: KvRequest[] = [];
  readonly keeper: LeaseKeeper;

  constructor() {
    this.#lessor.onTurn(0, LEADER, this.#machine);
    const host: Pick<LeaseHost, keyof LeaseHost> = {
      options: { clock: SYSTEM_CLOCK } as LeaseHost['options'],
      isQuorumUnreachable: false,
      status: () => LEADER as ReturnType<LeaseHost['status']>,
      nowUs: () => 0,
      links: { openChannel: () => ({ send: () => {} }) },
      onClose: () => {},
      requests: {
        read: async (query) => {
          this.#catchUp();
          return { term: 3, index: this.#machine.appliedIndex(), value: this.#machine.query(query) };
        },
      },
    };
    this.keeper = new LeaseKeeper(host, this.#lessor);
  }

  commitWithoutApplying(request: KvRequest): void {
    this.#unappliedRequests.push(request);
  }

  #catchUp(): void {
    for (const request of this.#unappliedRequests.splice(0)) {
      const index = this.#machine.appliedIndex() + 1;
      const origin = { member: 2, boot: 1, sequence: index, acknowledgedThrough: 0 };
      const result = this.#machine.apply({ term: 3, index, origin, command: encodeKvRequest(request) });
      if (result !== null) this.#lessor.onApplied(0, result);
    }
  }
}

it('a new lease has its full TTL left, even if the leader is last to apply the grant', async () => {
  const leader = new SlowLeader();
  leader.commitWithoutApplying({ type: 'leaseGrant', id: 7n, ttlSeconds: 60 });
  expect(await leader.keeper.remainingSeconds(7n)).toBe(60);
  expect(await leader.keeper.remainingSeconds(8n)).toBe(0);
});
