import { describe, expect, it } from 'vitest';
import type { RaftMessage, RaftRules } from '../../../consensus/raft/index.ts';
import type { Effect } from '../../../consensus/replica.ts';
import { type Exploration, type ExploreOptions, explore } from '../../explore/explorer.ts';
import type { ExplorableSystem, SystemBounds } from '../../explore/system.ts';
import { type SystemAction, SystemModel, type SystemState } from '../../explore/system-model.ts';
import { raftSystem } from './explorable-system.ts';

const NOTHING: SystemBounds = { timeouts: 0, proposals: 0, crashes: 0, duplicates: 0, drops: 0, persists: 'immediate' };

interface Walked extends Exploration<SystemState, SystemAction> {
  /** Different states of single members that the walk met. */
  readonly locals: number;
}

function walk(
  system: ExplorableSystem<RaftMessage>,
  bounds: Partial<SystemBounds>,
  options: ExploreOptions = {},
): Walked {
  const model = new SystemModel(system, { ...NOTHING, ...bounds });
  return { ...explore(model, options), locals: model.computed.locals };
}

/** SPEC.md lists these and larger ones. */
const SCOPES: readonly [bounds: Partial<SystemBounds>, states: number, transitions: number, depth: number][] = [
  [{ timeouts: 1 }, 78, 139, 12],
  [{ timeouts: 2 }, 4_687, 9_938, 23],
  [{ timeouts: 2, duplicates: 1 }, 33_878, 86_308, 23],
  [{ timeouts: 2, crashes: 1 }, 55_361, 127_600, 25],
  [{ timeouts: 1, proposals: 1, persists: 'delayed' }, 11_410, 28_937, 31],
  [{ timeouts: 1, proposals: 1, crashes: 1, persists: 'delayed' }, 140_556, 372_751, 32],
];

describe("Polder's own Raft with three members", () => {
  it.each(SCOPES)('keeps the promises of Figure 3 within %j (E11)', (bounds, states, transitions, depth) => {
    const walked = walk(raftSystem(), bounds);
    expect(walked).toMatchObject({ complete: true, violation: null, states, transitions, depth, unreached: [] });
  });

  it('is not called complete if the walk was cut short (E11)', () => {
    const model = new SystemModel(raftSystem(), { ...NOTHING, timeouts: 2 });
    expect(explore(model, { maxStates: 4_686 })).toMatchObject({ complete: false, stoppedBy: 'maxStates' });
    expect(explore(model, { maxDepth: 22 })).toMatchObject({ complete: false, stoppedBy: 'maxDepth' });
  });

  it('has as many states with whole encodings as with fingerprints (E2)', () => {
    const model = new SystemModel(raftSystem(), { ...NOTHING, timeouts: 2, duplicates: 1 });
    expect(explore(model, { exact: true })).toMatchObject({ complete: true, states: 33_878, transitions: 86_308 });
  });
});

describe('a smaller scope loses nothing', () => {
  it('without symmetry there are more states, but the depth and the verdict are the same (E12)', () => {
    for (const [bounds, states] of [
      [{ timeouts: 1 }, 253],
      [{ timeouts: 2 }, 13_633],
    ] as const) {
      const all = walk(raftSystem({ symmetry: false }), bounds);
      expect(all).toMatchObject({ complete: true, violation: null, states });
      expect(all.depth).toBe(walk(raftSystem(), bounds).depth);
    }
  });

  it('without symmetry a broken rule is found at the same depth (E12)', () => {
    for (const [, rules, bounds] of BROKEN.slice(0, 3)) {
      const [all, some] = [false, true].map((symmetry) => walk(raftSystem({ rules, symmetry }), bounds));
      expect(all?.violation?.actions.length).toBe(some?.violation?.actions.length);
      expect(all?.violation?.property).toBe(some?.violation?.property);
    }
  });

  it('members reach the same states whether or not ignored messages are removed from the network (E13)', () => {
    for (const [notices, bounds, maxDepth] of [
      [false, { timeouts: 1, proposals: 1, persists: 'delayed' }, 40],
      [true, { timeouts: 1, crashes: 1 }, 40],
      // Two elections, told of each other's terms: whole, that is a million states.
      [true, { timeouts: 2 }, 13],
    ] as const) {
      const system = raftSystem({ notices });
      const taken = walk(system, bounds, { maxDepth });
      const left = walk({ ...system, ignores: () => false }, bounds, { maxDepth });
      expect(taken.locals).toBe(left.locals);
      expect(taken.states).toBeLessThan(left.states);
      expect(left.violation).toBeNull();
    }
  });

  it('a lost message leads to no state that a late message does not lead to (E14)', () => {
    const bounds = { timeouts: 1, proposals: 1 };
    const [lossy, late] = [walk(raftSystem(), { ...bounds, drops: 1 }), walk(raftSystem(), bounds)];
    expect(lossy.locals).toBe(late.locals);
    expect(lossy.states).toBeGreaterThan(late.states);
  });
});

/** Broken rules that two or three elections show: what the walk finds first is one of the shortest ways. */
const BROKEN: readonly [string, Partial<RaftRules>, Partial<SystemBounds>, property: string, depth: number][] = [
  [
    'S1: half of the members is a majority',
    { majority: (n) => Math.floor(n / 2) },
    { timeouts: 2 },
    'Election Safety',
    2,
  ],
  [
    'R7: an acknowledgement covers one entry too many',
    { matchIndex: (p, n) => p + n + 1 },
    { timeouts: 1 },
    'Assertions',
    7,
  ],
  ['R2: a member votes as often as it is asked', { mayGrantVote: () => true }, { timeouts: 2 }, 'Election Safety', 10],
  ['R3: a voter does not compare logs', { isUpToDate: () => true }, { timeouts: 2 }, 'Leader Completeness', 12],
  [
    'R5: an entry of another term is not a conflict',
    { conflicts: () => false, mayTruncate: () => false },
    { timeouts: 2 },
    'State Machine Safety',
    13,
  ],
];

describe('the explorer finds a broken rule', () => {
  it.each(BROKEN)('%s (E15)', (_, rules, bounds, property, depth) => {
    const { violation } = walk(raftSystem({ rules }), bounds);
    expect(violation?.property).toBe(property);
    expect(violation?.actions).toHaveLength(depth);
  });

  it('a voter compares only indexes, and an old leader has the longer log (E15, R3)', () => {
    const start = [
      { term: 1, log: [1, 1] },
      { term: 2, log: [2] },
      { term: 2, log: [2] },
    ];
    const rules: Partial<RaftRules> = { isUpToDate: (candidate, voter) => candidate.index >= voter.index };
    expect(walk(raftSystem({ start, rules }), { timeouts: 2 }).violation).toMatchObject({
      property: 'Leader Completeness',
      sentence: 'member 1 leads term 4 without the entry at index 1, committed in term 3',
    });
    expect(walk(raftSystem({ start }), { timeouts: 2 })).toMatchObject({ complete: true, violation: null });
  });

  it('an entry of an earlier term is committed by counting, from Figure 8 (b) (E15, R1)', () => {
    const rules: Partial<RaftRules> = { mayCommit: () => true };
    const start = [
      { term: 2, log: [1] },
      { term: 2, log: [2] },
      { term: 2, log: [] },
    ];
    const bounds = { timeouts: 2, crashes: 1, persists: 'delayed' } as const;
    const { violation } = walk(onlyCampaigning([1, 2], raftSystem({ start, rules })), bounds);
    expect(violation?.property).toBe('Leader Completeness');
    expect(violation?.actions).toHaveLength(22);
  });
});

/**
 * The others' requests for votes are lost: what they would lead to is left out, and the way found is a way all the
 * same.
 */
function onlyCampaigning(
  members: readonly number[],
  system: ExplorableSystem<RaftMessage>,
): ExplorableSystem<RaftMessage> {
  return change(system, (effect, member) => {
    const asks = effect.type === 'send' && effect.message.type === 'requestVote';
    return asks && !members.includes(member) ? null : effect;
  });
}

type RaftEffect = Effect<RaftMessage>;

function change(
  system: ExplorableSystem<RaftMessage>,
  effectOf: (effect: RaftEffect, member: number) => RaftEffect | null,
): ExplorableSystem<RaftMessage> {
  return {
    ...system,
    create: (member, outbox) =>
      system.create(member, {
        put: (effect) => {
          const changed = effectOf(effect, member);
          if (changed !== null) outbox.put(changed);
        },
      }),
  };
}

describe('the explorer finds a driver that does not wait for the disk', () => {
  const delayed = { timeouts: 2, crashes: 1, persists: 'delayed' } as const;

  it('messages are sent before their promises are durable (E15, R2)', () => {
    const hasty = change(raftSystem(), (effect) => (effect.type === 'send' ? { ...effect, after: 0 } : effect));
    const { violation } = walk(hasty, delayed);
    expect(violation?.property).toBe('Election Safety');
    expect(violation?.actions).toHaveLength(13);
    expect(violation?.described).toContain('member 3 crashes and starts again');
  });

  it('entries are applied before they are durable (E15, R28)', () => {
    const hasty = change(raftSystem(), (effect) => (effect.type === 'apply' ? { ...effect, after: 0 } : effect));
    expect(walk(hasty, { ...delayed, timeouts: 1 }).violation?.property).toBe('Durable Before Applied');
  });
});
