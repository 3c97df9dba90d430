/**
 * Lays out two graphics for the zoo view: a thumbnail of the cluster's state, and a strip with one line per seed tried.
 */
import type { Layout, ReplicaPosition } from '../../ring/layout.ts';
import { getPartitionBoundary, partitionGroups } from '../../ring/partition.ts';
import { memberStyle, type ReplicaStyle } from '../../ring/shapes.ts';
import type { Scene, SceneEntry } from '../../run/scene.ts';
import type { Trial } from './trials.ts';

/** How a log entry is drawn: committed (`saved`), uncommitted (`waiting`), or committed and then `lost`. */
export type CellStyle = 'saved' | 'waiting' | 'lost';

export interface ThumbnailMember {
  readonly id: number;
  readonly name: string;
  readonly style: ReplicaStyle;
  readonly x: number;
  readonly y: number;
  /** The member's newest entry, or null. */
  readonly cell: { readonly x: number; readonly y: number; readonly text: string; readonly style: CellStyle } | null;
}

export interface Thumbnail {
  readonly members: readonly ThumbnailMember[];
  /** The SVG path that depicts a network partition, or null if there is no partition. */
  readonly partitionPath: string | null;
}

export const THUMBNAIL = { width: 160, height: 124, discRadius: 13, partitionWidth: 12 } as const;
const RADIUS = { x: 44, y: 40 } as const;

export function buildThumbnail(scene: Scene): Thumbnail {
  const layout = thumbnailLayout(scene.members.length);
  const members = scene.members.map((member): ThumbnailMember => {
    const { x, y, side } = layout.positions[member.id - 1] as ReplicaPosition;
    const newest = member.log.at(-1);
    const [, value = ''] = newest?.text.split('=') ?? [];
    const offset = (side === 'left' ? -1 : 1) * (THUMBNAIL.discRadius + 12);
    const cell = newest === undefined ? null : { x: x + offset, y, text: value, style: getCellStyle(newest) };
    return { id: member.id, name: member.name, style: memberStyle(member), x, y, cell };
  });
  const isPartitioned = partitionGroups(scene.members.length, scene.cuts).length > 1;
  return { members, partitionPath: isPartitioned ? (getPartitionBoundary(layout, scene.cuts)?.path ?? null) : null };
}

function getCellStyle({ isLost, isCommitted }: SceneEntry): CellStyle {
  if (isLost === true) return 'lost';
  return isCommitted ? 'saved' : 'waiting';
}

function thumbnailLayout(memberCount: number): Layout {
  const { width, height, discRadius } = THUMBNAIL;
  const centre = { x: width / 2, y: height / 2 + 4 };
  const positions = Array.from({ length: memberCount }, (_, i): ReplicaPosition => {
    const angle = (i * 2 * Math.PI) / memberCount;
    const x = centre.x + Math.sin(angle) * RADIUS.x;
    return {
      id: i + 1,
      angle,
      side: Math.sin(angle) < -0.01 ? 'left' : 'right',
      x,
      y: centre.y - Math.cos(angle) * RADIUS.y,
    };
  });
  return {
    width,
    height,
    isNarrow: true,
    centre,
    radiusX: RADIUS.x,
    radiusY: RADIUS.y,
    discRadius,
    haloRadius: discRadius,
    positions,
  };
}

export interface SeedLine {
  readonly seed: number;
  readonly x: number;
  readonly length: number;
  readonly isFailure: boolean;
  readonly isShown: boolean;
}

export interface SeedStrip {
  readonly lines: readonly SeedLine[];
  readonly lineWidth: number;
  readonly passedCount: number;
  readonly failedCount: number;
}

export interface SeedStripInput {
  readonly trials: ReadonlyMap<number, Trial>;
  /** The seed of the run that is displayed, or 0. */
  readonly shownSeed: number;
  readonly width: number;
  readonly height: number;
}

/** The strip has space for at least this many lines. Beyond that, the lines are drawn closer together. */
const MIN_LINES = 100;

export function layOutSeedStrip({ trials, shownSeed, width, height }: SeedStripInput): SeedStrip {
  const sortedTrials = [...trials.values()].sort((a, b) => a.seed - b.seed);
  const spacing = width / Math.max(MIN_LINES, sortedTrials.at(-1)?.seed ?? 0);
  const maxEvents = Math.max(1, ...sortedTrials.map(({ eventCount }) => eventCount));
  const lines = sortedTrials.map(({ seed, eventCount, isFailure }): SeedLine => {
    // Failing runs are drawn at full length. Scaled by event count, they would be the shortest, as they end early.
    const relativeLength = isFailure ? 1 : 0.25 + (0.5 * eventCount) / maxEvents;
    return { seed, x: (seed - 0.5) * spacing, length: relativeLength * height, isFailure, isShown: seed === shownSeed };
  });
  const failedCount = sortedTrials.filter(({ isFailure }) => isFailure).length;
  return {
    lines,
    lineWidth: Math.max(0.75, Math.min(2.5, spacing * 0.35)),
    failedCount,
    passedCount: sortedTrials.length - failedCount,
  };
}
