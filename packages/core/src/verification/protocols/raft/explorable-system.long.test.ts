import { describe, expect, it } from 'vitest';
import type { RaftMessage, RaftRules } from '../../../consensus/raft/index.ts';
import type { Effect } from '../../../consensus/replica.ts';
import { type Exploration, type ExploreOptions, explore } from '../../explore/explorer.ts';
import type { ExplorableSystem, SystemBounds } from '../../explore/system.ts';
import { type SystemAction, SystemModel, type SystemState } from '../../explore/system-model.ts';
import { raftSystem } from './explorable-system.ts';

const ZERO_BOUNDS: SystemBounds = {
  timeouts: 0,
  proposals: 0,
  crashes: 0,
  duplicates: 0,
  drops: 0,
  persists: 'immediate',
};

interface ExplorationResult extends Exploration<SystemState, SystemAction> {
  /** The number of distinct single-member states that the exploration reached. */
  readonly localStateCount: number;
}

function exploreSystem(
  system: ExplorableSystem<RaftMessage>,
  bounds: Partial<SystemBounds>,
  options: ExploreOptions = {},
): ExplorationResult {
  const model = new SystemModel(system, { ...ZERO_BOUNDS, ...bounds });
  return { ...explore(model, options), localStateCount: model.computed.locals };
}

/** Exploration bounds, each with the expected size of its state space. SPEC.md lists these and some larger bounds. */
const SCOPES: readonly [bounds: Partial<SystemBounds>, states: number, transitions: number, depth: number][] = [
  [{ timeouts: 1 }, 78, 139, 12],
  [{ timeouts: 2 }, 4_687, 9_938, 23],
  [{ timeouts: 2, duplicates: 1 }, 33_878, 86_308, 23],
  [{ timeouts: 2, crashes: 1 }, 55_361, 127_600, 25],
  [{ timeouts: 1, proposals: 1, persists: 'delayed' }, 11_410, 28_937, 31],
  [{ timeouts: 1, proposals: 1, crashes: 1, persists: 'delayed' }, 140_556, 372_751, 32],
];

describe("Polder's own Raft with three members", () => {
  it.each(SCOPES)(
    'satisfies the properties in Figure 3 of the paper within %j (E11)',
    (bounds, states, transitions, depth) => {
      const result = exploreSystem(raftSystem(), bounds);
      expect(result).toMatchObject({ complete: true, violation: null, states, transitions, depth, unreached: [] });
    },
  );

  it('is not reported as complete if the exploration hit a limit (E11)', () => {
    const model = new SystemModel(raftSystem(), { ...ZERO_BOUNDS, timeouts: 2 });
    expect(explore(model, { maxStates: 4_686 })).toMatchObject({ complete: false, stoppedBy: 'maxStates' });
    expect(explore(model, { maxDepth: 22 })).toMatchObject({ complete: false, stoppedBy: 'maxDepth' });
  });

  it('has as many states with exact encodings as with fingerprints (E2)', () => {
    const model = new SystemModel(raftSystem(), { ...ZERO_BOUNDS, timeouts: 2, duplicates: 1 });
    expect(explore(model, { exact: true })).toMatchObject({ complete: true, states: 33_878, transitions: 86_308 });
  });
});

describe('state-space reductions are sound', () => {
  it('without symmetry reduction there are more states, but the depth and the verdict are the same (E12)', () => {
    for (const [bounds, states] of [
      [{ timeouts: 1 }, 253],
      [{ timeouts: 2 }, 13_633],
    ] as const) {
      const unreduced = exploreSystem(raftSystem({ symmetry: false }), bounds);
      expect(unreduced).toMatchObject({ complete: true, violation: null, states });
      expect(unreduced.depth).toBe(exploreSystem(raftSystem(), bounds).depth);
    }
  });

  it('without symmetry reduction an injected bug is found at the same depth (E12)', () => {
    for (const [, rules, bounds] of BUGS.slice(0, 3)) {
      const [unreduced, reduced] = [false, true].map((symmetry) =>
        exploreSystem(raftSystem({ rules, symmetry }), bounds),
      );
      expect(unreduced?.violation?.actions.length).toBe(reduced?.violation?.actions.length);
      expect(unreduced?.violation?.property).toBe(reduced?.violation?.property);
    }
  });

  it('members reach the same states whether or not ignored messages are removed from the network (E13)', () => {
    for (const [notices, bounds, maxDepth] of [
      [false, { timeouts: 1, proposals: 1, persists: 'delayed' }, 40],
      [true, { timeouts: 1, crashes: 1 }, 40],
      // `notices` enables rejections that only announce a later term. With them, two elections produce a million
      // states, so this case limits the depth.
      [true, { timeouts: 2 }, 13],
    ] as const) {
      const system = raftSystem({ notices });
      const pruned = exploreSystem(system, bounds, { maxDepth });
      const unpruned = exploreSystem({ ...system, ignores: () => false }, bounds, { maxDepth });
      expect(pruned.localStateCount).toBe(unpruned.localStateCount);
      expect(pruned.states).toBeLessThan(unpruned.states);
      expect(unpruned.violation).toBeNull();
    }
  });

  it('dropping messages reaches the same member states as delaying them (E14)', () => {
    const bounds = { timeouts: 1, proposals: 1 };
    const [lossy, delayOnly] = [
      exploreSystem(raftSystem(), { ...bounds, drops: 1 }),
      exploreSystem(raftSystem(), bounds),
    ];
    expect(lossy.localStateCount).toBe(delayOnly.localStateCount);
    expect(lossy.states).toBeGreaterThan(delayOnly.states);
  });
});

/**
 * Injected bugs that show up within two or three elections. Each row ends with the violated property and the length of
 * the shortest counterexample.
 */
const BUGS: readonly [string, Partial<RaftRules>, Partial<SystemBounds>, property: string, depth: number][] = [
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

describe('the explorer finds injected bugs', () => {
  it.each(BUGS)('%s (E15)', (_, rules, bounds, property, depth) => {
    const { violation } = exploreSystem(raftSystem({ rules }), bounds);
    expect(violation?.property).toBe(property);
    expect(violation?.actions).toHaveLength(depth);
  });

  it('detects voters that compare only indexes when an old leader has the longer log (E15, R3)', () => {
    const initialStates = [
      { term: 1, log: [1, 1] },
      { term: 2, log: [2] },
      { term: 2, log: [2] },
    ];
    const rules: Partial<RaftRules> = { isUpToDate: (candidate, voter) => candidate.index >= voter.index };
    expect(exploreSystem(raftSystem({ start: initialStates, rules }), { timeouts: 2 }).violation).toMatchObject({
      property: 'Leader Completeness',
      sentence: 'member 1 leads term 4 without the entry at index 1, committed in term 3',
    });
    expect(exploreSystem(raftSystem({ start: initialStates }), { timeouts: 2 })).toMatchObject({
      complete: true,
      violation: null,
    });
  });

  it('detects a leader that commits an old-term entry by counting replicas, Figure 8 (b) (E15, R1)', () => {
    const rules: Partial<RaftRules> = { mayCommit: () => true };
    const initialStates = [
      { term: 2, log: [1] },
      { term: 2, log: [2] },
      { term: 2, log: [] },
    ];
    const bounds = { timeouts: 2, crashes: 1, persists: 'delayed' } as const;
    const { violation } = exploreSystem(
      restrictCandidates([1, 2], raftSystem({ start: initialStates, rules })),
      bounds,
    );
    expect(violation?.property).toBe('Leader Completeness');
    expect(violation?.actions).toHaveLength(22);
  });
});

/** Allows only `members` to request votes. This prunes the search, but any counterexample is still valid. */
function restrictCandidates(
  members: readonly number[],
  system: ExplorableSystem<RaftMessage>,
): ExplorableSystem<RaftMessage> {
  return mapEffects(system, (effect, member) => {
    const isVoteRequest = effect.type === 'send' && effect.message.type === 'requestVote';
    return isVoteRequest && !members.includes(member) ? null : effect;
  });
}

type RaftEffect = Effect<RaftMessage>;

function mapEffects(
  system: ExplorableSystem<RaftMessage>,
  mapEffect: (effect: RaftEffect, member: number) => RaftEffect | null,
): ExplorableSystem<RaftMessage> {
  return {
    ...system,
    create: (member, outbox) =>
      system.create(member, {
        put: (effect) => {
          const changed = mapEffect(effect, member);
          if (changed !== null) outbox.put(changed);
        },
      }),
  };
}

describe('the explorer finds a driver that does not wait for the disk', () => {
  const delayedPersistBounds = { timeouts: 2, crashes: 1, persists: 'delayed' } as const;

  it('detects messages sent before the writes that they depend on are durable (E15, R2)', () => {
    const buggy = mapEffects(raftSystem(), (effect) => (effect.type === 'send' ? { ...effect, after: 0 } : effect));
    const { violation } = exploreSystem(buggy, delayedPersistBounds);
    expect(violation?.property).toBe('Election Safety');
    expect(violation?.actions).toHaveLength(13);
    expect(violation?.described).toContain('member 3 crashes and starts again');
  });

  it('detects entries applied before they are durable (E15, R28)', () => {
    const buggy = mapEffects(raftSystem(), (effect) => (effect.type === 'apply' ? { ...effect, after: 0 } : effect));
    expect(exploreSystem(buggy, { ...delayedPersistBounds, timeouts: 1 }).violation?.property).toBe(
      'Durable Before Applied',
    );
  });
});
