import { describe, expect, test } from 'vitest';
import type { Link } from '../run/recording.ts';
import type { Scene, SceneFlight, SceneMember } from '../run/scene.ts';
import { computeLayout } from './layout.ts';
import { cutBetween, getRiver, partitionGroups } from './river.ts';
import { ringShapes } from './shapes.ts';
import { sideLabelShapes } from './sides.ts';

const WIDE = { width: 904, height: 700 };
const PHONE = { width: 358, height: 324 };

function member(id: number, state: Partial<SceneMember> = {}): SceneMember {
  const name = String.fromCharCode(64 + id);
  const base = {
    atUs: 0,
    up: true,
    paused: false,
    role: 'follower',
    term: 1,
    leader: 0,
    votes: [],
    commitIndex: 0,
  } as const;
  return { id, name, ...base, log: [], reaches: [1, 2, 3, 4, 5], hasQuorum: false, timeoutLeft: 0.5, ...state };
}

function scene(changes: Partial<Scene> = {}, members = 5): Scene {
  const all = Array.from({ length: members }, (_, i) => member(i + 1));
  return { atUs: 0, majority: 3, members: all, flights: [], cuts: [], ...changes };
}

function flight(changes: Partial<SceneFlight>): SceneFlight {
  const defaults = {
    id: 1,
    from: 2,
    to: 5,
    sentUs: 0,
    arrivesUs: [10],
    lost: null,
    redirectedAt: null,
    kind: 'append',
    facts: [],
  };
  return { ...defaults, word: 'x=1', tone: 'entry' as const, copy: 0, isLost: false, share: 0.5, ...changes };
}

describe('the ring', () => {
  test.each([3, 4, 5, 7, 11])('%i replicas with their descriptions fit into any picture', (members) => {
    for (const size of [WIDE, PHONE, { width: 700, height: 500 }]) {
      const { positions, halo } = computeLayout(members, size);
      for (const { x, y } of positions) {
        expect(x - halo).toBeGreaterThanOrEqual(0);
        expect(x + halo).toBeLessThanOrEqual(size.width);
        expect(y - halo).toBeGreaterThanOrEqual(0);
        expect(y + halo).toBeLessThanOrEqual(size.height);
      }
    }
  });

  test('a replica’s look, label and votes reflect its state', () => {
    const members = [
      member(1, { role: 'leader', hasQuorum: true }),
      member(2, { role: 'leader', hasQuorum: false }),
      member(3, { role: 'candidate', votes: [3, 4] }),
      member(4, { up: false }),
      member(5),
    ];
    const { replicas } = ringShapes(scene({ members }), computeLayout(5, WIDE));
    expect(replicas.map(({ look }) => look)).toEqual(['leader', 'alone', 'candidate', 'stopped', 'follower']);
    expect(replicas[3]).toMatchObject({ label: 'Replica D, stopped, term 1.', hint: 'Press Enter to start it.' });
    expect(replicas[2]?.votes?.map(({ isGranted }) => isGranted)).toEqual([false, false, true, true, false]);
  });

  test('draws only the links of leaders and candidates, and cut links', () => {
    const members = scene().members.map((each) => (each.id === 2 ? { ...each, role: 'leader' as const } : each));
    const links = (cuts: Link[]) =>
      ringShapes(scene({ members, cuts }), computeLayout(5, WIDE)).chords.map(
        ({ link, isCut }) => `${link}${isCut ? ' cut' : ''}`,
      );
    expect(links([])).toEqual(['2,1', '2,3', '2,4', '2,5']);
    expect(
      links([
        [2, 3],
        [4, 5],
      ]),
    ).toEqual(['2,1', '2,3 cut', '2,4', '2,5', '4,5 cut']);
  });
});

describe('a reading client', () => {
  const readAt = (id: number, answer: string | null, size = WIDE) => {
    const members = scene().members.map((each) => (each.id === id ? { ...each, read: { process: 9, answer } } : each));
    return (
      ringShapes(scene({ members }), computeLayout(5, size)).replicas[id - 1] ?? expect.fail('the replica is missing')
    );
  };

  test('shows its request, then the response, in a bubble', () => {
    expect(readAt(3, null)).toMatchObject({ read: { text: 'x?', isAnswered: false } });
    expect(readAt(3, null).label).toContain('A client asks it for x.');
    expect(readAt(3, 'x=1')).toMatchObject({ read: { text: 'x=1', isAnswered: true } });
    expect(readAt(3, 'x=1').label).toContain('A client has heard from it: x=1.');
  });

  test.each([1, 2, 3, 4, 5])('has a bubble that fits into the picture at replica %i', (id) => {
    for (const size of [WIDE, PHONE]) {
      const { x = -1, width = 0, y = -1 } = readAt(id, 'no answer', size).read ?? {};
      expect(Math.min(x, y)).toBeGreaterThanOrEqual(0);
      expect(x + width).toBeLessThanOrEqual(size.width);
    }
  });
});

test('a leader has links only to the members in its configuration', () => {
  const membership = { voters: [[1, 2, 3]], learners: [4] };
  const members = scene().members.map((each) =>
    each.id === 3 ? { ...each, role: 'leader' as const, membership } : each,
  );
  const { chords } = ringShapes(scene({ members }), computeLayout(5, WIDE));
  expect(chords.map(({ link }) => link.join())).toEqual(['3,1', '3,2', '3,4']);
});

describe('messages', () => {
  test('messages lose their labels when more than eight are in flight', () => {
    const labelsFor = (count: number) => {
      const flights = Array.from({ length: count }, (_, id) => flight({ id }));
      return ringShapes(scene({ flights }), computeLayout(5, WIDE)).messages.map(({ word }) => word);
    };
    expect(new Set(labelsFor(8))).toEqual(new Set(['x=1']));
    expect(new Set(labelsFor(9))).toEqual(new Set(['']));
  });

  test('messages dropped by a partition stop at its edge', () => {
    const cuts = cutBetween([1, 2], 5);
    const lost = flight({ arrivesUs: [], lost: { atUs: 4, share: 0.4 }, share: 0.4, isLost: true });
    const { messages, river } = ringShapes(scene({ flights: [lost], cuts }), computeLayout(5, WIDE));
    const [message] = messages;
    if (message === undefined || river === null) expect.fail('there is no message or no river');
    const toBank =
      Math.min(...river.centreLine.map(({ x, y }) => Math.hypot(x - message.x, y - message.y))) - river.width / 2;
    expect(Math.abs(toBank)).toBeLessThan(25);
  });
});

describe('the river that depicts a partition', () => {
  test('separates any two groups of adjacent replicas without covering a replica', () => {
    for (let first = 1; first <= 5; first++) {
      for (const size of [1, 2]) {
        const group = Array.from({ length: size }, (_, i) => ((first - 1 + i) % 5) + 1);
        const cuts = cutBetween(group, 5);
        const river = getRiver(computeLayout(5, WIDE), cuts);
        const sides = river?.sides.map((side) => [...side]);
        expect(sides).toContainEqual([...group].sort((a, b) => a - b));
        const { positions, disc } = computeLayout(5, WIDE);
        const nearest = Math.min(
          ...positions.flatMap(({ x, y }) =>
            (river?.centreLine ?? []).map((point) => Math.hypot(point.x - x, point.y - y)),
          ),
        );
        expect(nearest).toBeGreaterThan(disc + (river?.width ?? 0) / 2);
      }
    }
  });

  test('is absent while any link still connects the two sides', () => {
    const cuts = cutBetween([1, 2], 5).filter(([from, to]) => from !== 1 || to !== 3);
    expect(partitionGroups(5, cuts)).toEqual([[1, 2, 3, 4, 5]]);
    expect(getRiver(computeLayout(5, WIDE), cuts)).toBeNull();
  });
});

test.each([WIDE, { width: 628, height: 592 }, PHONE, { width: 366, height: 350 }])(
  'at a width of $width pixels, the labels of a partition’s sides never cover a replica',
  (size) => {
    for (const clients of [undefined, []]) {
      const layout = computeLayout(5, size, clients !== undefined);
      const [halfX, halfY] = layout.isNarrow ? [45, 17] : [82, 14];
      for (const group of [1, 2, 3, 4, 5].flatMap((id) => [[id], [id, (id % 5) + 1]])) {
        const cuts = cutBetween(group, 5);
        const river = getRiver(layout, cuts) ?? expect.fail('there is no river');
        for (const { x, y } of sideLabelShapes(scene({ cuts, ...(clients && { clients }) }), layout, river)) {
          const gap = (position: { x: number; y: number }): number =>
            Math.hypot(Math.max(0, Math.abs(position.x - x) - halfX), Math.max(0, Math.abs(position.y - y) - halfY));
          expect(Math.min(...layout.positions.map(gap)), `cut off: ${group.join()}`).toBeGreaterThanOrEqual(
            layout.halo,
          );
        }
      }
    }
  },
);

test('the first replica’s description moves away from the river', () => {
  const sideWith = (group: number[]) =>
    ringShapes(scene({ cuts: cutBetween(group, 5) }), computeLayout(5, PHONE)).replicas[0]?.side;
  expect([[2, 3], [4, 5], [1]].map(sideWith)).toEqual(['left', 'right', 'right']);
});
