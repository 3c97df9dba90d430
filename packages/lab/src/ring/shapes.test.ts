import { describe, expect, test } from 'vitest';
import { listCoveredEntries } from '../../test/views/drawing.ts';
import type { Link } from '../run/recording.ts';
import type { InFlightMessage, Scene, SceneMember } from '../run/scene.ts';
import { computeLayout } from './layout.ts';
import { getPartitionBoundary, linksIsolating, partitionGroups } from './partition.ts';
import { ringShapes } from './shapes.ts';
import { sideLabelShapes } from './sides.ts';

const WIDE = { width: 904, height: 700 };
const PHONE = { width: 358, height: 324 };

function createMember(id: number, state: Partial<SceneMember> = {}): SceneMember {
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
  return {
    id,
    name,
    ...base,
    log: [],
    reachableIds: [1, 2, 3, 4, 5],
    hasQuorum: false,
    timeoutFractionLeft: 0.5,
    ...state,
  };
}

function createScene(changes: Partial<Scene> = {}, members = 5): Scene {
  const all = Array.from({ length: members }, (_, i) => createMember(i + 1));
  return { atUs: 0, quorumSize: 3, members: all, messagesInFlight: [], cuts: [], ...changes };
}

function createInFlightMessage(changes: Partial<InFlightMessage>): InFlightMessage {
  const defaults = {
    id: 1,
    from: 2,
    to: 5,
    sentUs: 0,
    arrivesUs: [10],
    lost: null,
    rescheduledAt: null,
    kind: 'append',
    fields: [],
  };
  return {
    ...defaults,
    label: 'x=1',
    category: 'entry' as const,
    copyIndex: 0,
    isLost: false,
    progress: 0.5,
    ...changes,
  };
}

describe('the cluster diagram (replicas arranged in a circle)', () => {
  test.each([3, 4, 5, 7, 11])('%i replicas with their descriptions fit into any picture', (members) => {
    for (const size of [WIDE, PHONE, { width: 700, height: 500 }]) {
      const { positions, haloRadius } = computeLayout(members, size);
      for (const { x, y } of positions) {
        expect(x - haloRadius).toBeGreaterThanOrEqual(0);
        expect(x + haloRadius).toBeLessThanOrEqual(size.width);
        expect(y - haloRadius).toBeGreaterThanOrEqual(0);
        expect(y + haloRadius).toBeLessThanOrEqual(size.height);
      }
    }
  });

  test('a replica’s appearance, label and votes reflect its state', () => {
    const members = [
      createMember(1, { role: 'leader', hasQuorum: true }),
      createMember(2, { role: 'leader', hasQuorum: false }),
      createMember(3, { role: 'candidate', votes: [3, 4] }),
      createMember(4, { up: false }),
      createMember(5),
    ];
    const { replicas } = ringShapes(createScene({ members }), computeLayout(5, WIDE));
    expect(replicas.map(({ style }) => style)).toEqual(['leader', 'isolated', 'candidate', 'stopped', 'follower']);
    expect(replicas[3]).toMatchObject({ label: 'Replica D, stopped, term 1.', hint: 'Press Enter to start it.' });
    expect(replicas[2]?.votes?.map(({ isGranted }) => isGranted)).toEqual([false, false, true, true, false]);
  });

  test('draws a link only if it is cut or belongs to a leader or candidate', () => {
    const members = createScene().members.map((each) => (each.id === 2 ? { ...each, role: 'leader' as const } : each));
    const links = (cuts: Link[]) =>
      ringShapes(createScene({ members, cuts }), computeLayout(5, WIDE)).links.map(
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

describe('a client that reads from a replica', () => {
  const replicaWithRead = (id: number, answer: string | null, size = WIDE) => {
    const members = createScene().members.map((each) =>
      each.id === id ? { ...each, read: { process: 9, answer } } : each,
    );
    return (
      ringShapes(createScene({ members }), computeLayout(5, size)).replicas[id - 1] ??
      expect.fail('the replica is missing')
    );
  };

  test('shows its request, then the response, in a bubble', () => {
    expect(replicaWithRead(3, null)).toMatchObject({ read: { text: 'x?', isAnswered: false } });
    expect(replicaWithRead(3, null).label).toContain('A client asks it for x.');
    expect(replicaWithRead(3, 'x=1')).toMatchObject({ read: { text: 'x=1', isAnswered: true } });
    expect(replicaWithRead(3, 'x=1').label).toContain('A client has heard from it: x=1.');
  });

  test.each([1, 2, 3, 4, 5])('has a bubble that fits into the picture at replica %i', (id) => {
    for (const size of [WIDE, PHONE]) {
      const { x = -1, width = 0, y = -1 } = replicaWithRead(id, 'no answer', size).read ?? {};
      expect(Math.min(x, y)).toBeGreaterThanOrEqual(0);
      expect(x + width).toBeLessThanOrEqual(size.width);
    }
  });
});

test('a leader has links only to the members in its configuration', () => {
  const membership = { voters: [[1, 2, 3]], learners: [4] };
  const members = createScene().members.map((each) =>
    each.id === 3 ? { ...each, role: 'leader' as const, membership } : each,
  );
  const { links } = ringShapes(createScene({ members }), computeLayout(5, WIDE));
  expect(links.map(({ link }) => link.join())).toEqual(['3,1', '3,2', '3,4']);
});

describe('messages', () => {
  test('messages lose their labels when more than eight are in flight', () => {
    const labelsFor = (count: number) => {
      const messagesInFlight = Array.from({ length: count }, (_, id) => createInFlightMessage({ id }));
      return ringShapes(createScene({ messagesInFlight }), computeLayout(5, WIDE)).messages.map(({ label }) => label);
    };
    expect(new Set(labelsFor(8))).toEqual(new Set(['x=1']));
    expect(new Set(labelsFor(9))).toEqual(new Set(['']));
  });

  test('a message dropped by a partition stops at the edge of the boundary', () => {
    const cuts = linksIsolating([1, 2], 5);
    const lostMessage = createInFlightMessage({
      arrivesUs: [],
      lost: { atUs: 4, progress: 0.4 },
      progress: 0.4,
      isLost: true,
    });
    const { messages, partitionBoundary } = ringShapes(
      createScene({ messagesInFlight: [lostMessage], cuts }),
      computeLayout(5, WIDE),
    );
    const [message] = messages;
    if (message === undefined || partitionBoundary === null) expect.fail('there is no message or no boundary');
    const distanceToBoundaryEdge =
      Math.min(...partitionBoundary.centreLine.map(({ x, y }) => Math.hypot(x - message.x, y - message.y))) -
      partitionBoundary.width / 2;
    expect(Math.abs(distanceToBoundaryEdge)).toBeLessThan(25);
  });
});

describe('the partition boundary', () => {
  test('separates any two groups of adjacent replicas without covering a replica', () => {
    for (let first = 1; first <= 5; first++) {
      for (const size of [1, 2]) {
        const group = Array.from({ length: size }, (_, i) => ((first - 1 + i) % 5) + 1);
        const cuts = linksIsolating(group, 5);
        const boundary = getPartitionBoundary(computeLayout(5, WIDE), cuts);
        const sides = boundary?.sides.map((side) => [...side]);
        expect(sides).toContainEqual([...group].sort((a, b) => a - b));
        const { positions, discRadius } = computeLayout(5, WIDE);
        const minDistance = Math.min(
          ...positions.flatMap(({ x, y }) =>
            (boundary?.centreLine ?? []).map((point) => Math.hypot(point.x - x, point.y - y)),
          ),
        );
        expect(minDistance).toBeGreaterThan(discRadius + (boundary?.width ?? 0) / 2);
      }
    }
  });

  test('is absent while any link still connects the two sides', () => {
    const cuts = linksIsolating([1, 2], 5).filter(([from, to]) => from !== 1 || to !== 3);
    expect(partitionGroups(5, cuts)).toEqual([[1, 2, 3, 4, 5]]);
    expect(getPartitionBoundary(computeLayout(5, WIDE), cuts)).toBeNull();
  });
});

test.each([WIDE, { width: 628, height: 592 }, PHONE, { width: 366, height: 350 }])(
  'at a width of $width pixels, the labels of a partition’s sides never cover a replica',
  (size) => {
    for (const clients of [undefined, []]) {
      const layout = computeLayout(5, size, clients !== undefined);
      const [halfWidth, halfHeight] = layout.isNarrow ? [45, 17] : [82, 14];
      for (const group of [1, 2, 3, 4, 5].flatMap((id) => [[id], [id, (id % 5) + 1]])) {
        const cuts = linksIsolating(group, 5);
        const boundary = getPartitionBoundary(layout, cuts) ?? expect.fail('there is no boundary');
        for (const { x, y } of sideLabelShapes(createScene({ cuts, ...(clients && { clients }) }), layout, boundary)) {
          const distanceToLabel = (position: { x: number; y: number }): number =>
            Math.hypot(
              Math.max(0, Math.abs(position.x - x) - halfWidth),
              Math.max(0, Math.abs(position.y - y) - halfHeight),
            );
          expect(Math.min(...layout.positions.map(distanceToLabel)), `cut off: ${group.join()}`).toBeGreaterThanOrEqual(
            layout.haloRadius,
          );
        }
      }
    }
  },
);

test('the first replica’s description is placed on the side away from the partition boundary', () => {
  const getDescriptionSide = (group: number[]) =>
    ringShapes(createScene({ cuts: linksIsolating(group, 5) }), computeLayout(5, PHONE)).replicas[0]?.side;
  expect([[2, 3], [4, 5], [1]].map(getDescriptionSide)).toEqual(['left', 'right', 'right']);
});

test('on a phone, a message loses its label while that would cover a log entry', () => {
  const log = [{ index: 1, term: 1, text: 'x=1', isCommitted: true }];
  const members = [1, 2, 3, 4, 5].map((id) => createMember(id, { log }));
  const shapes = Array.from({ length: 20 }, (_, step) => {
    const messagesInFlight = [createInFlightMessage({ from: 4, to: 5, label: 'got it', progress: step / 20 })];
    return ringShapes(createScene({ members, messagesInFlight }), computeLayout(5, PHONE));
  });
  const labelled = shapes.flatMap(({ messages }) => messages).filter(({ label }) => label !== '');
  const cellY = (shapes[0]?.replicas[4]?.cells[0]?.y ?? 0) + 9;
  expect(labelled).not.toEqual([]);
  expect(labelled.filter(({ y }) => Math.abs(y - cellY) < 18)).toEqual([]);
});

test('on a phone, a message loses its label while that would overlap another label', () => {
  const getLabels = (...progresses: number[]) => {
    const messagesInFlight = progresses.map((progress, id) => createInFlightMessage({ id, progress }));
    return ringShapes(createScene({ messagesInFlight }), computeLayout(5, PHONE)).messages.map(({ label }) => label);
  };
  expect(getLabels(0.8, 0.75, 0.2)).toEqual(['x=1', '', 'x=1']);
  // The first message has not faded in yet.
  expect(getLabels(0, 0.1)[1]).toBe('x=1');
});

test('on a phone, a message loses its label while that would cover a replica’s role', () => {
  const shapes = Array.from({ length: 20 }, (_, step) => {
    const messagesInFlight = [createInFlightMessage({ from: 4, to: 5, progress: step / 20 })];
    return ringShapes(createScene({ messagesInFlight }), computeLayout(5, PHONE));
  });
  const labelled = shapes.flatMap(({ messages }) => messages).filter(({ label }) => label !== '');
  const roleY = (shapes[0]?.replicas[4]?.textY ?? 0) - 5;
  expect(labelled).not.toEqual([]);
  expect(labelled.filter(({ y }) => Math.abs(y - roleY) < 12)).toEqual([]);
});

const LONG_LOG = [11, 12, 13, 14, 15].map((index) => ({ index, term: 1, text: `x=${index}`, isCommitted: true }));

test.each([3, 4, 5, 6, 7])('on a phone, none of %i replicas covers a log', (count) => {
  const members = Array.from({ length: count }, (_, i) => createMember(i + 1, { log: LONG_LOG }));
  for (const size of [PHONE, { ...PHONE, width: 328 }])
    expect(listCoveredEntries(createScene({ members }), size)).toEqual([]);
});

test('a shortened log keeps the entry that the caption names', () => {
  const log = LONG_LOG.map((entry) => ({ ...entry, isNamed: entry.index === 12 }));
  const scene = createScene({ members: [1, 2, 3, 4, 5].map((id) => createMember(id, { log })) });
  const { cells = [] } = ringShapes(scene, computeLayout(5, PHONE)).replicas[2] ?? {};
  expect(cells.map(({ text }) => text)).toEqual(['…', 'x=12', '…', 'x=15']);
});
