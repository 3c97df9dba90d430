/**
 * Converts a recording to the shapes of the timeline strip below the cluster diagram. A band is a horizontal bar that
 * shows who was the leader during a period.
 */
import type { Recording, TimelineMarker } from '../run/recording.ts';
import { memberName } from '../run/scene.ts';
import { type Band, computeBands } from './bands.ts';

export interface StripInput {
  readonly recording: Recording;
  /** The original run from which the current one was forked, or null. */
  readonly original: Recording | null;
  /** The time at which the run was forked, or null. */
  readonly forkUs: number | null;
  /** The time at which the two runs first differ, or null. */
  readonly divergedUs: number | null;
  /** The time range between the strip's left and right ends. */
  readonly fromUs: number;
  readonly toUs: number;
  readonly width: number;
}

export interface BandShape {
  readonly x: number;
  readonly y: number;
  readonly width: number;
  readonly type: Band['type'];
  readonly text: string;
}

export interface MarkerShape {
  readonly x: number;
  readonly type: TimelineMarker['type'];
  readonly text: string;
}

export interface StripShapes {
  readonly ticks: readonly { readonly x: number; readonly text: string; readonly anchor: 'start' | 'middle' | 'end' }[];
  readonly bands: readonly BandShape[];
  /** The bands of the original run, drawn as a thin line above those of the forked run. */
  readonly originalBands: readonly BandShape[];
  readonly partitions: readonly { readonly x: number; readonly width: number }[];
  readonly markers: readonly MarkerShape[];
  readonly fork: { readonly x: number; readonly divergedX: number | null } | null;
  /** The maximum number of simultaneous leaders. */
  readonly rows: number;
}

const ROW_HEIGHT = 18;
const MAX_COMMIT_MARKERS = 40;
/** Space between two bands. */
const GAP = 1.5;

export function stripShapes(input: StripInput): StripShapes {
  const { recording, original, forkUs, divergedUs, fromUs, toUs, width } = input;
  const timeToX = (atUs: number): number => Math.max(0, Math.min(width, ((atUs - fromUs) / (toUs - fromUs)) * width));
  const isVisible = (startUs: number, endUs: number): boolean => endUs > fromUs && startUs < toUs;
  // Until the fork both runs are identical, and only the original one is drawn.
  const forkStartUs = forkUs ?? 0;
  const bands = computeBands(recording)
    .map((band) => ({ ...band, fromUs: Math.max(forkStartUs, band.fromUs) }))
    .filter((band) => band.toUs > band.fromUs && isVisible(band.fromUs, band.toUs));
  const rows = assignRows(bands);
  // If a protocol's states are shown as plain text, the leader is unknown, so omit the label "no leader".
  const isShownAsText = recording.members.some(([state]) => state?.state !== undefined);
  const partitions = findPartitions(recording).filter(
    (span) => span.toUs > forkStartUs && isVisible(span.fromUs, span.toUs),
  );
  return {
    ticks: computeTicks(input),
    bands: bands
      .map((band, i) => bandShape(band, timeToX, (rows[i] ?? 0) * ROW_HEIGHT))
      .map((band) => (isShownAsText && band.type === 'none' ? { ...band, text: '' } : band)),
    originalBands:
      original === null
        ? []
        : computeBands(original)
            .filter((band) => isVisible(band.fromUs, band.toUs))
            .map((band) => bandShape(band, timeToX, 0)),
    partitions: partitions.map((span) => ({
      x: timeToX(span.fromUs),
      width: timeToX(span.toUs) - timeToX(span.fromUs),
    })),
    markers: selectMarkers(recording.markers)
      .filter(
        ({ type, atUs }) =>
          type !== 'election' && type !== 'elected' && atUs >= forkStartUs && isVisible(atUs, atUs + 1),
      )
      .map(({ type, atUs, text, member }) => ({
        x: timeToX(atUs),
        type,
        text: type === 'fault' ? faultText(text, member) : text,
      })),
    fork: forkUs === null ? null : { x: timeToX(forkUs), divergedX: divergedUs === null ? null : timeToX(divergedUs) },
    rows: Math.max(0, ...rows) + 1,
  };
}

/** Returns the markers to draw. Commits are omitted in a long run, because they would crowd out everything else. */
function selectMarkers(markers: readonly TimelineMarker[]): readonly TimelineMarker[] {
  const commitCount = markers.filter(({ type }) => type === 'saved').length;
  return commitCount > MAX_COMMIT_MARKERS ? markers.filter(({ type }) => type !== 'saved') : markers;
}

/** Assigns a row to each band, so that the bands of simultaneous leaders do not overlap. */
function assignRows(bands: readonly Band[]): number[] {
  const rows: number[] = [];
  for (const [i, band] of bands.entries()) {
    const occupiedRows = bands.slice(0, i).flatMap((other, j) => (other.toUs > band.fromUs ? [rows[j] ?? 0] : []));
    rows.push(occupiedRows.includes(0) ? 1 : 0);
  }
  return rows;
}

function bandShape(band: Band, timeToX: (atUs: number) => number, y: number): BandShape {
  const left = timeToX(band.fromUs);
  const width = Math.max(1, timeToX(band.toUs) - left - GAP);
  const fullLabel = bandLabel(band);
  const shortLabel = band.member === 0 ? '' : memberName(band.member);
  const text = width > fullLabel.length * 6.4 + 12 ? fullLabel : width > 18 ? shortLabel : '';
  return { x: left, y, width, type: band.type, text };
}

function bandLabel({ type, member }: Band): string {
  if (type === 'leads') return `${memberName(member)} leads`;
  if (type === 'isolated') return `${memberName(member)}, unheard`;
  return type === 'none' ? 'no leader' : '';
}

function findPartitions({ partitions, endUs }: Recording): { readonly fromUs: number; readonly toUs: number }[] {
  const periods: { fromUs: number; toUs: number }[] = [];
  let fromUs: number | null = null;
  for (const { atUs, links } of partitions) {
    if (links.length > 0) fromUs ??= atUs;
    else if (fromUs !== null) {
      if (atUs > fromUs) periods.push({ fromUs, toUs: atUs });
      fromUs = null;
    }
  }
  if (fromUs !== null) periods.push({ fromUs, toUs: endUs });
  return periods;
}

function faultText(type: string, member: number): string {
  const name = member === 0 ? '' : memberName(member);
  if (type === 'crash') return `${name} stops`;
  if (type === 'equivocate') return `${name} lies`;
  return type === 'restart' ? `${name} starts` : type;
}

const TICK_STEP_MULTIPLIERS = [1, 2, 3, 5];

/** Returns about five ticks at round times. */
function computeTicks({ fromUs, toUs, width }: StripInput): StripShapes['ticks'] {
  const roughStepUs = (toUs - fromUs) / (width < 500 ? 4 : 5);
  const power = 10 ** Math.floor(Math.log10(roughStepUs));
  const stepUs = (TICK_STEP_MULTIPLIERS.find((multiplier) => multiplier * power >= roughStepUs) ?? 10) * power;
  const ticks: StripShapes['ticks'][number][] = [];
  for (let atUs = Math.ceil(fromUs / stepUs) * stepUs; atUs <= toUs; atUs += stepUs) {
    const x = ((atUs - fromUs) / (toUs - fromUs)) * width;
    const isLast = atUs + stepUs > toUs;
    ticks.push({
      x,
      text: formatTime(atUs, stepUs) + (isLast ? ' s' : ''),
      anchor: x < 10 ? 'start' : x > width - 20 ? 'end' : 'middle',
    });
  }
  return ticks;
}

/** Formats a time in seconds, with as many decimals as the tick step needs. */
export function formatTime(atUs: number, stepUs: number): string {
  const digits = Math.max(0, Math.min(6, Math.ceil(-Math.log10(stepUs / 1e6) - 1e-9)));
  return atUs === 0 ? '0' : (atUs / 1e6).toFixed(digits);
}

const FIRST_WINDOW_US = 1_200_000;

/** Returns the time at the strip's right end. The window doubles whenever the run approaches that end. */
export function computeWindowEndUs(reachedUs: number, typicalLatencyUs: number): number {
  let endUs = Math.max(1_000, (FIRST_WINDOW_US * typicalLatencyUs) / 13_000);
  endUs = Number(endUs.toPrecision(2));
  while (reachedUs > endUs * 0.9) endUs *= 2;
  return endUs;
}
