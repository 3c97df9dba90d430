/** Lays out the replicas in a circle, with the first at the top. */
import type { Size } from '../page/size.ts';

export interface Point {
  readonly x: number;
  readonly y: number;
}

export interface ReplicaPosition extends Point {
  readonly id: number;
  /** Direction from the centre, clockwise from the top, in radians. */
  readonly angle: number;
  /** Where the replica's description is drawn. */
  readonly side: 'left' | 'right' | 'below';
}

export interface Layout extends Size {
  readonly isNarrow: boolean;
  readonly centre: Point;
  readonly radiusX: number;
  readonly radiusY: number;
  /** Radius of a replica's disc, and of the halo around it. */
  readonly discRadius: number;
  readonly haloRadius: number;
  readonly positions: readonly ReplicaPosition[];
}

/** In a picture narrower than this, descriptions are drawn under the replicas. */
const NARROW_WIDTH = 720;
/** The room for a replica's state beside it, if states are shown as text. */
const STATE_TEXT_WIDTH = 210;
/** The height of the row reserved for the clients' speech bubbles in a narrow picture. */
const BUBBLE_ROW_HEIGHT = 26;

export function computeLayout(
  memberCount: number,
  { width, height }: Size,
  hasClients = false,
  hasStates = false,
): Layout {
  const isNarrow = width < NARROW_WIDTH;
  const discRadius = isNarrow ? Math.max(23, Math.min(38, Math.min(width, height) * 0.068)) : memberCount > 5 ? 34 : 42;
  const haloRadius = discRadius + (isNarrow ? 5 : 10);
  const angles = Array.from({ length: memberCount }, (_, i) => (i * 2 * Math.PI) / memberCount);
  const extentBelowCentre = Math.max(...angles.map((angle) => -Math.cos(angle)));
  const horizontalExtent = Math.max(...angles.map((angle) => Math.sin(angle)), 0.5);
  const bottomSpace = isNarrow ? 44 : 0;
  const margin = isNarrow ? 6 : 44;
  const topSpace = isNarrow && hasClients ? BUBBLE_ROW_HEIGHT : 0;
  const freeHeight = height - 2 * (haloRadius + margin) - bottomSpace - topSpace;
  const sideMargin = isNarrow ? haloRadius + 26 : haloRadius + (hasStates ? STATE_TEXT_WIDTH : 150);
  const radiusX = Math.min((width / 2 - sideMargin) / horizontalExtent, 250);
  const radiusY = Math.min(freeHeight / (1 + extentBelowCentre), isNarrow ? radiusX : 250);
  const x = width / 2;
  const y =
    topSpace + haloRadius + margin + radiusY + Math.max(0, (freeHeight - radiusY * (1 + extentBelowCentre)) / 2);
  const positions = angles.map((angle, i): ReplicaPosition => {
    const isRight = Math.sin(angle) > -0.01;
    const side = isNarrow && i > 0 ? 'below' : isRight ? 'right' : 'left';
    return { id: i + 1, angle, side, x: x + Math.sin(angle) * radiusX, y: y - Math.cos(angle) * radiusY };
  });
  const clampedRadiusX = isNarrow ? radiusX : Math.min(radiusX, radiusY);
  return {
    width,
    height,
    isNarrow,
    centre: { x, y },
    radiusX: clampedRadiusX,
    radiusY,
    discRadius,
    haloRadius,
    positions,
  };
}

export function lerp(a: Point, b: Point, fraction: number): Point {
  return { x: a.x + (b.x - a.x) * fraction, y: a.y + (b.y - a.y) * fraction };
}

export function distance(a: Point, b: Point): number {
  return Math.hypot(b.x - a.x, b.y - a.y);
}

/** Returns the endpoints of the line between two replicas, shortened so that it overlaps neither replica. */
export function chordEndpoints({ positions, haloRadius }: Layout, from: number, to: number): readonly [Point, Point] {
  const a = positions[from - 1] ?? { x: 0, y: 0 };
  const b = positions[to - 1] ?? { x: 0, y: 0 };
  const gap = (haloRadius + 7) / Math.max(1, distance(a, b));
  return [lerp(a, b, gap), lerp(a, b, 1 - gap)];
}
