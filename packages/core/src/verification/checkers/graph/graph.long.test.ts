import * as fc from 'fast-check';
import { describe, expect, test } from 'vitest';
import { propertyOptions, TIMEOUT_MS } from '../../../../test/verification/checkers/recorded.ts';
import { computeLevels, findComponents } from './components.ts';
import { CycleSearch, type CycleShape } from './cycles.ts';
import { type Digraph, DigraphBuilder, type Edge } from './digraph.ts';

/** Three arbitrary edge labels, as bit flags. */
const [SOLID, DASHED, DOTTED] = [1, 2, 4];
type EdgeTuple = readonly [from: number, to: number, label: number];

const NODE_COUNT = 5;
const MAX_JUNCTIONS = 2;

/**
 * A junction is an auxiliary node that connects each of its sources to each of its targets. All its edges share one
 * label, as they do in the checkers.
 */
function buildGraph(
  edges: readonly EdgeTuple[],
  junctions: readonly (readonly [number[], number[], number])[],
): Digraph {
  const builder = new DigraphBuilder(NODE_COUNT);
  for (const [from, to, label] of edges) builder.addEdge(from, to, label);
  for (const [sources, targets, label] of junctions) {
    const junction = builder.addJunction();
    for (const from of sources) builder.addEdge(from, junction, label);
    for (const to of targets) if (!sources.includes(to)) builder.addEdge(junction, to, label);
  }
  return builder.build();
}

const label = fc.constantFrom(SOLID, DASHED, DOTTED);
const node = fc.nat(NODE_COUNT - 1);
const graphs = fc
  .record({
    directEdges: fc.array(fc.tuple(node, node, label), { maxLength: 9 }),
    junctions: fc.array(fc.tuple(fc.array(node, { maxLength: 2 }), fc.array(node, { maxLength: 2 }), label), {
      maxLength: MAX_JUNCTIONS,
    }),
  })
  .map(({ directEdges, junctions }) => {
    const edgesViaJunctions = junctions.flatMap(([sources, targets, edgeLabel]) =>
      sources.flatMap((from) =>
        targets.filter((to) => !sources.includes(to)).map((to): EdgeTuple => [from, to, edgeLabel]),
      ),
    );
    const allEdges = [...directEdges, ...edgesViaJunctions].filter(([from, to]) => from !== to);
    return { graph: buildGraph(directEdges, junctions), edges: allEdges };
  });

/**
 * Returns the length of the shortest closed walk of this shape, by brute force. An edge is *restricted* if its label is
 * in `nonAdjacentLabels`. Two restricted edges must not follow each other.
 */
function bruteForceShortest(
  edges: readonly EdgeTuple[],
  { requiredLabels, otherLabels, nonAdjacentLabels = 0 }: CycleShape,
): number | null {
  for (let length = 2; length <= 2 * NODE_COUNT; length++) {
    for (const first of edges) {
      if ((first[2] & requiredLabels) === 0) continue;
      let ends: { endNode: number; isLastEdgeRestricted: boolean }[] = [
        { endNode: first[1], isLastEdgeRestricted: (first[2] & nonAdjacentLabels) !== 0 },
      ];
      for (let step = 1; step < length; step++) {
        const next = ends.flatMap(({ endNode, isLastEdgeRestricted }) =>
          edges
            .filter(
              ([from, , edgeLabel]) =>
                from === endNode &&
                (edgeLabel & otherLabels) !== 0 &&
                !(isLastEdgeRestricted && (edgeLabel & nonAdjacentLabels) !== 0),
            )
            .map(([, to, edgeLabel]) => ({ endNode: to, isLastEdgeRestricted: (edgeLabel & nonAdjacentLabels) !== 0 })),
        );
        ends = [...new Map(next.map((end) => [`${end.endNode} ${end.isLastEdgeRestricted}`, end])).values()];
      }
      if (
        ends.some(
          ({ endNode, isLastEdgeRestricted }) =>
            endNode === first[0] && !(isLastEdgeRestricted && (first[2] & nonAdjacentLabels) !== 0),
        )
      )
        return length;
    }
  }
  return null;
}

function searchShortest(graph: Digraph, shape: CycleShape): Edge[] | null {
  const { componentOf, cyclicComponents } = findComponents(graph, shape.requiredLabels | shape.otherLabels);
  const search = new CycleSearch(graph, 1_000_000);
  const cycles = cyclicComponents.map((members) =>
    search.findShortest(members, componentOf, shape, search.pruningLevels(shape)),
  );
  expect(search.isExhaustive).toBe(true);
  return cycles.filter((cycle) => cycle !== null).sort((a, b) => a.length - b.length)[0] ?? null;
}

describe('cycles', () => {
  test.each<[string, CycleShape]>([
    ['of one kind of edge', { requiredLabels: SOLID, otherLabels: SOLID }],
    ['with at least one edge of a kind', { requiredLabels: DASHED, otherLabels: SOLID | DASHED }],
    ['with exactly one edge of a kind', { requiredLabels: DOTTED, otherLabels: SOLID | DASHED }],
    [
      'with non-adjacent edges of a kind',
      { requiredLabels: DOTTED, otherLabels: SOLID | DOTTED, nonAdjacentLabels: DOTTED },
    ],
  ])(
    'the shortest cycle %s matches brute force',
    async (_, shape) => {
      await fc.assert(
        fc.property(graphs, ({ graph, edges }) => {
          const cycle = searchShortest(graph, shape);
          expect(cycle?.length ?? null).toBe(bruteForceShortest(edges, shape));
          for (const [index, edge] of (cycle ?? []).entries()) {
            expect(edge.to).toBe(cycle?.[(index + 1) % cycle.length]?.from);
            expect(
              edges.some(([from, to, edgeLabel]) => from === edge.from && to === edge.to && edgeLabel === edge.label),
            ).toBe(true);
          }
        }),
        propertyOptions(1_500),
      );
    },
    TIMEOUT_MS,
  );

  test(
    'two nodes share a component if and only if they can reach each other',
    async () => {
      await fc.assert(
        fc.property(graphs, ({ graph, edges }) => {
          const findReachable = (from: number): Set<number> => {
            const seen = new Set<number>();
            for (const stack = [from]; stack.length > 0;) {
              const current = stack.pop() as number;
              for (const [source, to] of edges) if (source === current && !seen.has(to)) stack.push((seen.add(to), to));
            }
            return seen;
          };
          const { cyclicComponents } = findComponents(graph, SOLID | DASHED | DOTTED);
          for (let a = 0; a < NODE_COUNT; a++) {
            for (let b = 0; b < a; b++) {
              const shareComponent = cyclicComponents.some((members) => members.includes(a) && members.includes(b));
              expect(shareComponent).toBe(findReachable(a).has(b) && findReachable(b).has(a));
            }
          }
        }),
        propertyOptions(1_500),
      );
    },
    TIMEOUT_MS,
  );

  test(
    'an edge leads to a higher topological level, unless it is on or downstream of a cycle',
    async () => {
      await fc.assert(
        fc.property(graphs, ({ graph, edges }) => {
          const levels = computeLevels(graph, SOLID | DASHED);
          for (const [from, to, edgeLabel] of edges) {
            if ((edgeLabel & (SOLID | DASHED)) === 0 || levels[to] === -1) continue;
            expect(levels[from]).toBeGreaterThanOrEqual(0);
            expect(levels[to]).toBeGreaterThan(levels[from] as number);
          }
        }),
        propertyOptions(1_500),
      );
    },
    TIMEOUT_MS,
  );

  test('a path of a million nodes does not overflow the stack', () => {
    const builder = new DigraphBuilder(1_000_000);
    for (let target = 1; target < 1_000_000; target++) builder.addEdge(target - 1, target, SOLID);
    expect(findComponents(builder.build(), SOLID).cyclicComponents).toEqual([]);
  });
});
