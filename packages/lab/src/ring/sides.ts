/** While the network is cut, each side says what it can do. */
import type { Scene } from '../run/scene.ts';
import { standOf } from './clients.ts';
import { distance, type Layout, type Point } from './layout.ts';
import { type River, sideOf } from './river.ts';
import { describedAt } from './shapes.ts';

export interface SideLabelShape extends Point {
  /** One line, or two in a narrow picture. */
  readonly lines: readonly string[];
  readonly goesOn: boolean;
}

/** The places of each river's sides. A picture moves while its water is still. */
const places = new WeakMap<River, readonly Point[]>();

export function sideLabelShapes({ members, majority, clients }: Scene, layout: Layout, river: River): SideLabelShape[] {
  const points = places.get(river) ?? river.sides.map((side) => placeOf(side, layout, river, clients !== undefined));
  places.set(river, points);
  return river.sides.map((side, i) => {
    const running = side.filter((id) => members[id - 1]?.up === true).length;
    const goesOn = running >= majority;
    const parts = [`${running} of ${members.length}`, goesOn ? 'goes on' : 'writes wait'];
    return { ...(points[i] as Point), lines: layout.isNarrow ? parts : [parts.join(' · ')], goesOn };
  });
}

/** The middle of a box, half of its width and height, and what it costs to cover it. */
type Box = readonly [x: number, y: number, halfX: number, halfY: number, cost: number];

/** A label moves this many pixels away rather than cover one more square pixel. */
const COST = { replica: 20, words: 1, water: 0.2 } as const;
const GRID = 8;

/** Returns the point on this side of the water at which a label covers least, as near as possible to the side's middle. */
function placeOf(side: readonly number[], layout: Layout, river: River, hasClients: boolean): Point {
  const [halfX, halfY] = layout.isNarrow ? [46, 19] : [84, 17];
  const own = layout.places.filter(({ id }) => side.includes(id));
  const mean = (name: 'x' | 'y'): number => own.reduce((sum, place) => sum + place[name], 0) / own.length;
  // Outside of the ring, no messages pass.
  const outside = (name: 'x' | 'y'): number => mean(name) * 1.3 - layout.centre[name] * 0.3;
  const wanted = { x: outside('x'), y: outside('y') };
  const water = river.course.map(({ x, y }): Box => [x, y, river.width / 2, river.width / 2, COST.water]);
  const taken = [...takenIn(layout, river, hasClients), ...water];
  let best = { ...wanted, cost: Number.POSITIVE_INFINITY };
  for (let x = halfX; x <= layout.width - halfX; x += GRID) {
    for (let y = halfY; y <= layout.height - halfY; y += GRID) {
      let cost = distance({ x, y }, wanted);
      if (cost >= best.cost) continue;
      for (const box of taken) cost += box[4] * overlap(x, halfX, box[0], box[2]) * overlap(y, halfY, box[1], box[3]);
      if (cost < best.cost && !isAcross(river, { x, y }, own[0] ?? wanted)) best = { x, y, cost };
    }
  }
  return { x: best.x, y: best.y };
}

/** Returns the space that replicas, their descriptions and the clients with their bubbles may need. */
function takenIn(layout: Layout, river: River, hasClients: boolean): Box[] {
  const { halo, isNarrow } = layout;
  const margin = isNarrow ? 4 : 16;
  const described = layout.places.map((place) => describedAt(place, layout, river));
  const replicas = described.flatMap(({ x, y, side }): Box[] => [
    [x, y, halo + margin, halo + margin, COST.replica],
    side === 'below'
      ? [x, y + halo + 24, 44, 18, COST.words]
      : [x + (side === 'left' ? -1 : 1) * (halo + 80), y + 8, 66, 28, COST.words],
  ]);
  const clients = (hasClients ? [-1, 1] : []).map((side): Box => {
    const { x, y } = standOf(side, layout);
    return isNarrow ? [x, y - 17, 60, 38, COST.words] : [x, y - 21, 84, 50, COST.words];
  });
  return [...replicas, ...clients];
}

function overlap(a: number, halfA: number, b: number, halfB: number): number {
  return Math.max(0, Math.min(a + halfA, b + halfB) - Math.max(a - halfA, b - halfB));
}

/** Whether the way between two points crosses the river an odd number of times. */
function isAcross({ course }: River, a: Point, b: Point): boolean {
  const crossings = course.filter((to, i) => {
    const from = course[i - 1] ?? to;
    return sideOf([a, b], from) > 0 !== sideOf([a, b], to) > 0 && sideOf([from, to], a) * sideOf([from, to], b) < 0;
  });
  return crossings.length % 2 === 1;
}
