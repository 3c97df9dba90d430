import { afterEach, beforeEach, describe, expect, it, onTestFinished, vi } from 'vitest';
import { SYSTEM_CLOCK } from '../base/clock.ts';
import { MembershipSynchronizer } from './membership-synchronizer.ts';

beforeEach(() => void vi.useFakeTimers());
afterEach(() => void vi.useRealTimers());

interface Situation {
  /** The cluster's voters. */
  readonly voters: number[];
  readonly learners?: number[];
  /** The registers' voters, which follow the cluster's. */
  readonly registerVoters?: number[];
  /** Members that have not fetched the registers in this epoch. */
  readonly lagging?: number[];
  readonly away?: number[];
  readonly disconnected?: number[];
  readonly phase?: string;
  readonly rulesVersion?: number;
  readonly appliedIndex?: number;
}

const toMembers = (voters: number[], learners: number[]) =>
  [...voters, ...learners].map((id) => ({ id, votes: voters.includes(id), directory: id === 1 ? 0 : 100 + id }));

/** Creates the `MembershipSynchronizer` of member 1, which leads. */
function createLeader(situation: Situation) {
  const { voters, learners = [], registerVoters = voters, lagging = [], away = [], disconnected = [] } = situation;
  const { phase = 'running', rulesVersion = 2, appliedIndex = 9 } = situation;
  const configuration = { joint: false, members: toMembers(voters, learners) };
  const members = [...new Set([...voters, ...learners, ...registerVoters])];
  const registers = { epoch: 1, first: [1], members, voters: registerVoters, before: [1] };
  const machine = { registers, rules: { agreed: rulesVersion } };
  const joinedMembers = members.filter((id) => !lagging.includes(id));
  const voting = registerVoters.filter((id) => !lagging.includes(id));
  const submit = vi.fn();
  const status = () => ({ role: 'leader', configuration, configurationIndex: 9, appliedIndex }) as never;
  const synchronizer = new MembershipSynchronizer(
    { checks: SYSTEM_CLOCK, machine, requests: { submit }, status, clusterMembers: { nameOf: (id) => `m${id}` } },
    1,
    {
      status: () =>
        ({ phase, membership: machine.registers, voting, joinedMembers, away, joined: !lagging.includes(1) }) as never,
      changeMembership() {},
      open() {},
      close() {},
    },
  );
  onTestFinished(() => synchronizer.stop());
  synchronizer.check();
  const connected = members.filter((id) => !disconnected.includes(id));
  const isAllowed = (nextVoters: number[]) =>
    synchronizer.findChangeBlocker({ members: toMembers(nextVoters, []) as never, connected, drained: [] }) === null;
  return { synchronizer, machine, submit, isAllowed };
}

const THREE = [1, 2, 3];
const FOUR = [1, 2, 3, 4];
const FIVE = [1, 2, 3, 4, 5];
type Row = [title: string, situation: Situation, nextVoters: number[]];

describe('the guard of membership changes', () => {
  it.each<Row>([
    ['promoting a learner that holds the registers', { voters: THREE, learners: [4] }, FOUR],
    ['removing a healthy voter', { voters: FOUR }, THREE],
    ['removing a lagging voter', { voters: FOUR, lagging: [4] }, THREE],
    ['removing one of two stuck voters', { voters: FIVE, lagging: [4, 5], away: [4, 5] }, FOUR],
    [
      'removing a dead voter while another is stuck',
      { voters: FOUR, lagging: [3], away: [3], disconnected: [4] },
      THREE,
    ],
    ['removing a healthy voter while another is dead', { voters: FIVE, lagging: [2], disconnected: [2] }, FOUR],
    ['removing a voter that blocks the epoch', { voters: THREE, registerVoters: [1, 2], away: [2] }, [1, 3]],
    ['removing a learner', { voters: THREE, learners: [4], phase: 'failed' }, THREE],
    ['removing a leader without registers', { voters: THREE, phase: 'failed' }, [2, 3]],
    ['removing a leader that is stuck', { voters: FOUR, lagging: FOUR, away: [2, 3, 4] }, [2, 3, 4]],
    ['changes beside the first release', { voters: FOUR, lagging: FOUR, rulesVersion: 1 }, THREE],
    ['changes once the registers are lost', { voters: [1, 4], registerVoters: THREE }, [4]],
  ])('allows %s', (_, situation, nextVoters) => {
    expect(createLeader(situation).isAllowed(nextVoters)).toBe(true);
  });

  it.each<Row>([
    ['promoting a lagging learner', { voters: THREE, learners: [4], lagging: [4] }, FOUR],
    ['replacing in one step', { voters: THREE, learners: [4] }, [1, 2, 4]],
    ['removing a holder while a voter lags', { voters: FOUR, lagging: [4], away: [4] }, [1, 3, 4]],
    ['removing a voter that has yet to report', { voters: FOUR, lagging: [2, 4] }, [1, 3, 4]],
    ['removing before a promotion has its epoch', { voters: FOUR, registerVoters: THREE }, [1, 3, 4]],
    ['removing before a demotion has its epoch', { voters: THREE, learners: [4], registerVoters: FOUR }, THREE],
    ['removing at a leader that is stuck', { voters: FOUR, lagging: FOUR, away: [2, 3, 4] }, THREE],
    ['removing a majority', { voters: THREE }, [1]],
    ['removing at a leader without registers', { voters: FOUR, phase: 'failed' }, THREE],
    ['removing at a leader that replays its log', { voters: FOUR, rulesVersion: 1, appliedIndex: 1 }, THREE],
  ])('never allows %s', (_, situation, nextVoters) => {
    const { isAllowed } = createLeader(situation);
    expect(isAllowed(nextVoters)).toBe(false);
    vi.advanceTimersByTime(120_000);
    expect(isAllowed(nextVoters)).toBe(false);
  });

  it.each<Row>([
    ['removing a dead voter without a quorum', { voters: THREE, lagging: THREE, disconnected: [3] }, [1, 2]],
    ['removing a dead voter while another fetches', { voters: FOUR, lagging: [3], disconnected: [4] }, THREE],
    ['promoting without a quorum', { voters: THREE, learners: [4], lagging: FOUR }, FOUR],
    ['removing a dead voter without registers', { voters: FOUR, phase: 'failed', disconnected: [4] }, THREE],
  ])('allows %s after a minute', (_, situation, nextVoters) => {
    const { isAllowed } = createLeader(situation);
    expect(isAllowed(nextVoters)).toBe(false);
    vi.advanceTimersByTime(60_000);
    expect(isAllowed(nextVoters)).toBe(true);
  });
});

it('the leader proposes one voter change per epoch, without delay when a new epoch begins', () => {
  const { synchronizer, machine, submit } = createLeader({ voters: FOUR, registerVoters: [1, 2] });
  synchronizer.check();
  expect(submit).toHaveBeenCalledTimes(1);
  machine.registers = { ...machine.registers, epoch: 2, voters: THREE };
  synchronizer.check();
  expect(submit).toHaveBeenCalledTimes(2);
});
