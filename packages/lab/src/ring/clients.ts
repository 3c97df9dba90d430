/**
 * The clients drawn beside the circle of replicas. A speech bubble shows each client's pending request or last
 * response.
 */
import type { SceneClient } from '../run/scene.ts';
import { distance, type Layout, lerp, type Point } from './layout.ts';

export interface ClientShape extends Point {
  readonly name: string;
  readonly bubbleStyle: SceneClient['bubbleStyle'];
  /** Half the width of the client's icon, in pixels. */
  readonly halfWidth: number;
  readonly bubble: (Point & { readonly width: number; readonly height: number; readonly text: string }) | null;
  /** The SVG path to the replica that the client talks to, or empty. */
  readonly connectorPath: string;
  readonly label: string;
}

const getHalfWidth = (isNarrow: boolean): number => (isNarrow ? 19 : 27);

/** Returns the shapes of the first two clients, on the left and on the right. There is no space for more. */
export function clientShapes(clients: readonly SceneClient[], layout: Layout): ClientShape[] {
  return clients.slice(0, 2).map((client, i) => clientShape(client, i === 0 ? -1 : 1, layout));
}

/**
 * Positions a client beside a neighbour of the top replica: the left neighbour if `side` is -1, and the right one if it
 * is 1. The position avoids the partition line and the replicas' descriptions.
 */
export function clientPosition(side: number, { isNarrow, centre, positions, width }: Layout): Point {
  const halfWidth = getHalfWidth(isNarrow);
  const [topReplica = centre, neighbour = topReplica] = positions;
  const ringExtent = Math.max(100, ...positions.map(({ x }) => x - centre.x));
  const x = centre.x + side * Math.min(width / 2 - halfWidth - 2, ringExtent + (isNarrow ? 60 : 150));
  if (isNarrow) return { x, y: topReplica.y - 2 };
  return { x, y: neighbour.y < centre.y - 1 ? neighbour.y + 126 : neighbour.y - 70 };
}

function clientShape(
  { name, bubbleStyle, bubbleText, member }: SceneClient,
  side: number,
  layout: Layout,
): ClientShape {
  const { isNarrow, positions, width: stageWidth } = layout;
  const halfWidth = getHalfWidth(isNarrow);
  const { x, y } = clientPosition(side, layout);
  const height = isNarrow ? 24 : 32;
  const width = Math.round(bubbleText.length * (isNarrow ? 6.9 : 8.2) + (isNarrow ? 16 : 24));
  const corner = { x: Math.max(1, Math.min(stageWidth - width - 1, x - width / 2)), y: y - halfWidth - height - 10 };
  const position = positions[member - 1];
  return {
    name,
    bubbleStyle,
    x,
    y,
    halfWidth,
    bubble: bubbleText === '' ? null : { ...corner, width, height, text: bubbleText },
    connectorPath: position === undefined ? '' : getConnectorPath({ x, y }, halfWidth, position, layout),
    label: `Client ${name}${bubbleText === '' ? '' : `: ${bubbleText}`}`,
  };
}

/**
 * Returns the path from a client to a replica. In the wide layout, the path to a distant replica bends inwards, so that
 * it does not appear to end at a nearer replica.
 */
function getConnectorPath(from: Point, halfWidth: number, to: Point, { isNarrow, centre, haloRadius }: Layout): string {
  const isAbove = to.y < from.y && Math.abs(to.x - from.x) >= Math.abs(centre.x - from.x) - 1;
  const controlPoint =
    isAbove && !isNarrow ? { x: centre.x + (from.x - centre.x) * 0.2, y: from.y } : lerp(from, to, 0.5);
  const start = lerp(from, controlPoint, (halfWidth + 10) / distance(from, controlPoint));
  const end = lerp(to, controlPoint, (haloRadius + 7) / distance(to, controlPoint));
  return `M${start.x} ${start.y}Q${controlPoint.x} ${controlPoint.y} ${end.x} ${end.y}`;
}
