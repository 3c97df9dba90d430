/**
 * Draws a network partition as a strip between two columns of the replica table. The other gaps between
 * replicas are buttons that move the partition there.
 */
import type { JSX } from 'preact';
import { Icon } from '../../page/icons.tsx';
import { memberName } from '../../run/scene.ts';

export interface PartitionStripProps {
  /** How many replicas are drawn to the left of the partition, or 0 if there is none. */
  readonly leftSideSize: number;
  readonly memberCount: number;
  /** Where the first replica's column begins. */
  readonly startX: number;
  readonly width: number;
  readonly height: number;
  /** Whether the replicas are too close together for buttons to fit between them. */
  readonly isTight: boolean;
  /** If absent, the user cannot partition the network. */
  readonly onPartition?: (leftSideSize: number) => void;
}

const STRIP_WIDTH = 20;
const NARROW_STRIP_WIDTH = 12;
const TIGHT_STRIP_WIDTH = 6;
const NARROW_COLUMN_WIDTH = 90;
const RIPPLE_SPACING = 46;

export function PartitionStrip({
  leftSideSize,
  memberCount,
  startX,
  width,
  height,
  isTight,
  onPartition,
}: PartitionStripProps): JSX.Element {
  const gapX = (gap: number): number => startX + (gap * (width - startX)) / memberCount;
  const gaps = Array.from({ length: memberCount - 1 }, (_, i) => i + 1);
  const ripples = Array.from({ length: Math.floor(height / RIPPLE_SPACING) }, (_, i) => (i + 0.6) * RIPPLE_SPACING);
  const x = gapX(leftSideSize);
  const stripWidth = isTight
    ? TIGHT_STRIP_WIDTH
    : gapX(1) - startX < NARROW_COLUMN_WIDTH
      ? NARROW_STRIP_WIDTH
      : STRIP_WIDTH;
  return (
    <>
      {leftSideSize > 0 && (
        <svg class="canal-between" width={width} height={height} aria-hidden="true">
          <rect class="canal-bed" x={x - stripWidth / 2} y="0" width={stripWidth} height={height} rx="6" />
          {(isTight ? [] : ripples).map((y) => (
            <path
              key={y}
              class="ripple"
              d={`M${x - stripWidth / 4} ${y}q${stripWidth / 8} -3.5 ${stripWidth / 4} 0t${stripWidth / 4} 0`}
            />
          ))}
        </svg>
      )}
      {(isTight || onPartition === undefined ? [] : gaps).map((gap) => (
        <button
          key={gap}
          type="button"
          class={gap === leftSideSize ? 'gap is-cut' : 'gap'}
          style={{ left: `${gapX(gap)}px` }}
          aria-label={
            gap === leftSideSize
              ? 'Heal the network'
              : `Cut the network between ${memberName(gap)} and ${memberName(gap + 1)}`
          }
          onClick={() => onPartition?.(gap === leftSideSize ? 0 : gap)}
        >
          {gap !== leftSideSize && <Icon name="cut" />}
        </button>
      ))}
    </>
  );
}
