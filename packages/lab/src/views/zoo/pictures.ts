/**
 * The shapes of the zoo view: a thumbnail of one moment in a run, and a strip with one line for each run of a search.
 */
import type { Layout, ReplicaPosition } from '../../ring/layout.ts';
import { getRiver, partitionGroups } from '../../ring/river.ts';
import { type Look, memberLook } from '../../ring/shapes.ts';
import type { Scene, SceneEntry } from '../../run/scene.ts';
import type { Trial } from './trials.ts';

export type CellStyle = 'saved' | 'waiting' | 'lost';

export interface PictureMember {
  readonly id: number;
  readonly name: string;
  readonly look: Look;
  readonly x: number;
  readonly y: number;
  /** The member's newest entry, or null. */
  readonly cell: { readonly x: number; readonly y: number; readonly text: string; readonly look: CellStyle } | null;
}

export interface Picture {
  readonly members: readonly PictureMember[];
  /** The SVG path that depicts a network partition, or null if there is no partition. */
  readonly river: string | null;
}

export const PICTURE = { width: 160, height: 124, disc: 13, river: 12 } as const;
const RADIUS = { x: 44, y: 40 } as const;

/**
 * Builds a thumbnail of a scene. `lostWrite` is the label of a committed entry that is lost at this moment, or empty.
 */
export function buildThumbnail(scene: Scene, lostWrite = ''): Picture {
  const layout = smallLayout(scene.members.length);
  const members = scene.members.map((member): PictureMember => {
    const { x, y, side } = layout.positions[member.id - 1] as ReplicaPosition;
    const newest = member.log.at(-1);
    const [, value = ''] = newest?.text.split('=') ?? [];
    const offset = (side === 'left' ? -1 : 1) * (PICTURE.disc + 12);
    const cell = newest === undefined ? null : { x: x + offset, y, text: value, look: getCellStyle(newest, lostWrite) };
    return { id: member.id, name: member.name, look: memberLook(member), x, y, cell };
  });
  const isCut = partitionGroups(scene.members.length, scene.cuts).length > 1;
  return { members, river: isCut ? (getRiver(layout, scene.cuts)?.path ?? null) : null };
}

function getCellStyle({ text, isSaved }: SceneEntry, lostWrite: string): CellStyle {
  if (text === lostWrite) return 'lost';
  return isSaved ? 'saved' : 'waiting';
}

function smallLayout(members: number): Layout {
  const { width, height, disc } = PICTURE;
  const centre = { x: width / 2, y: height / 2 + 4 };
  const positions = Array.from({ length: members }, (_, i): ReplicaPosition => {
    const angle = (i * 2 * Math.PI) / members;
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
    disc,
    halo: disc,
    positions,
  };
}

export interface SeedShape {
  readonly seed: number;
  readonly x: number;
  readonly length: number;
  readonly isFailure: boolean;
  readonly isShown: boolean;
}

export interface SeedStrip {
  readonly lines: readonly SeedShape[];
  readonly lineWidth: number;
  readonly passed: number;
  readonly failed: number;
}

export interface SeedStripInput {
  readonly trials: ReadonlyMap<number, Trial>;
  /** The seed of the run that is displayed, or 0. */
  readonly shownSeed: number;
  readonly width: number;
  readonly height: number;
}

/** The strip has space for at least this many lines. Beyond that, the lines are drawn closer together. */
const LINES_MIN = 100;

export function layOutSeedStrip({ trials, shownSeed, width, height }: SeedStripInput): SeedStrip {
  const all = [...trials.values()].sort((a, b) => a.seed - b.seed);
  const spacing = width / Math.max(LINES_MIN, all.at(-1)?.seed ?? 0);
  const max = Math.max(1, ...all.map(({ events }) => events));
  const lines = all.map(({ seed, events, isFailure }): SeedShape => {
    // Failing runs are drawn at full length. They end early, so they would otherwise be the shortest.
    const relativeLength = isFailure ? 1 : 0.25 + (0.5 * events) / max;
    return { seed, x: (seed - 0.5) * spacing, length: relativeLength * height, isFailure, isShown: seed === shownSeed };
  });
  const failed = all.filter(({ isFailure }) => isFailure).length;
  return { lines, lineWidth: Math.max(0.75, Math.min(2.5, spacing * 0.35)), failed, passed: all.length - failed };
}
