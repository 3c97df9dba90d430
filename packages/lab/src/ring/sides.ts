/**
 * The labels that show, during a network partition, whether each side has a quorum.
 */
import type { Scene } from '../run/scene.ts';
import { clientPosition } from './clients.ts';
import { distance, type Layout, type Point } from './layout.ts';
import { type PartitionBoundary, sideOfLine } from './partition.ts';
import { placeDescription } from './shapes.ts';

export interface SideLabelShape extends Point {
  /** One line, or two in a narrow picture. */
  readonly lines: readonly string[];
  readonly hasQuorum: boolean;
}

/** Caches the label positions for each boundary, because a boundary stays the same for many frames. */
const labelPositions = new WeakMap<PartitionBoundary, readonly Point[]>();

export function sideLabelShapes(scene: Scene, layout: Layout, boundary: PartitionBoundary): SideLabelShape[] {
  const points =
    labelPositions.get(boundary) ??
    boundary.sides.map((side) => findLabelPosition(side, layout, boundary, scene.clients !== undefined));
  labelPositions.set(boundary, points);
  return boundary.sides.map((side, i) => {
    const { parts, hasQuorum } = describeSide(scene, side);
    return { ...(points[i] as Point), lines: layout.isNarrow ? parts : [parts.join(' · ')], hasQuorum };
  });
}

/** Says how many members run on a side, and whether they can save a write. */
export function describeSide(
  { members, quorumSize, cuts }: Scene,
  side: readonly number[],
): { readonly parts: string[]; readonly hasQuorum: boolean } {
  const running = members.filter(({ id, up }) => up && side.includes(id));
  // Unless every member votes, the members may disagree on what a majority is. Only a leader that has one is proof.
  const isLargeEnough = members.some(({ membership }) => membership)
    ? running.some(({ hasQuorum }) => hasQuorum)
    : running.length >= quorumSize;
  const hasQuorum = isLargeEnough && running.filter(({ isNew }) => !isNew).length >= quorumSize;
  // Whether a side with cuts of its own goes on depends on the protocol, and on who leads.
  const isPartlyCut = cuts.some((link) => link.every((end) => running.some(({ id }) => id === end)));
  const outlook = !isLargeEnough ? 'writes wait' : !hasQuorum ? 'not started' : isPartlyCut ? 'partly cut' : 'goes on';
  return { parts: [`${running.length} of ${members.length}`, outlook], hasQuorum };
}

/** A box's centre, half its width and height, and the cost of covering it. */
type Box = readonly [x: number, y: number, halfX: number, halfY: number, cost: number];

/** The cost of covering one square pixel, relative to moving the label by one pixel. */
const COST = { replica: 20, text: 1, boundary: 0.2 } as const;
const GRID_STEP = 8;

/**
 * Finds a label position on this side of the boundary. It should be near the side's centre and cover as little as
 * possible.
 */
function findLabelPosition(
  side: readonly number[],
  layout: Layout,
  boundary: PartitionBoundary,
  hasClients: boolean,
): Point {
  const [halfWidth, halfHeight] = layout.isNarrow ? [46, 19] : [84, 17];
  const sidePositions = layout.positions.filter(({ id }) => side.includes(id));
  const mean = (axis: 'x' | 'y'): number =>
    sidePositions.reduce((sum, position) => sum + position[axis], 0) / sidePositions.length;
  // Prefer a point outside the ring of replicas, because messages are drawn inside it.
  const pushOutward = (axis: 'x' | 'y'): number => mean(axis) * 1.3 - layout.centre[axis] * 0.3;
  const preferredPoint = { x: pushOutward('x'), y: pushOutward('y') };
  const boundaryBoxes = boundary.centreLine.map(
    ({ x, y }): Box => [x, y, boundary.width / 2, boundary.width / 2, COST.boundary],
  );
  const obstacles = [...occupiedBoxes(layout, boundary, hasClients), ...boundaryBoxes];
  let best = { ...preferredPoint, cost: Number.POSITIVE_INFINITY };
  for (let x = halfWidth; x <= layout.width - halfWidth; x += GRID_STEP) {
    for (let y = halfHeight; y <= layout.height - halfHeight; y += GRID_STEP) {
      let cost = distance({ x, y }, preferredPoint);
      if (cost >= best.cost) continue;
      for (const box of obstacles)
        cost += box[4] * overlap(x, halfWidth, box[0], box[2]) * overlap(y, halfHeight, box[1], box[3]);
      if (cost < best.cost && !areOnOppositeSides(boundary, { x, y }, sidePositions[0] ?? preferredPoint))
        best = { x, y, cost };
    }
  }
  return { x: best.x, y: best.y };
}

/** Returns the boxes that replicas, their descriptions, and the clients with their speech bubbles may occupy. */
function occupiedBoxes(layout: Layout, boundary: PartitionBoundary, hasClients: boolean): Box[] {
  const { haloRadius, isNarrow } = layout;
  const margin = isNarrow ? 4 : 16;
  const descriptionPositions = layout.positions.map((position) => placeDescription(position, layout, boundary));
  const replicas = descriptionPositions.flatMap(({ x, y, side }): Box[] => [
    [x, y, haloRadius + margin, haloRadius + margin, COST.replica],
    side === 'below'
      ? [x, y + haloRadius + 24, 44, 18, COST.text]
      : [x + (side === 'left' ? -1 : 1) * (haloRadius + 80), y + 8, 66, 28, COST.text],
  ]);
  const clients = (hasClients ? [-1, 1] : []).map((direction): Box => {
    const { x, y } = clientPosition(direction, layout);
    return isNarrow ? [x, y - 17, 60, 38, COST.text] : [x, y - 21, 84, 50, COST.text];
  });
  return [...replicas, ...clients];
}

function overlap(a: number, halfA: number, b: number, halfB: number): number {
  return Math.max(0, Math.min(a + halfA, b + halfB) - Math.max(a - halfA, b - halfB));
}

/** Whether the segment between two points crosses the boundary an odd number of times. */
function areOnOppositeSides({ centreLine }: PartitionBoundary, a: Point, b: Point): boolean {
  const crossings = centreLine.filter((to, i) => {
    const from = centreLine[i - 1] ?? to;
    return (
      sideOfLine([a, b], from) > 0 !== sideOfLine([a, b], to) > 0 &&
      sideOfLine([from, to], a) * sideOfLine([from, to], b) < 0
    );
  });
  return crossings.length % 2 === 1;
}
