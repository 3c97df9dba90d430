/** The timeline of a lesson. Every step has the same width, whatever its duration. */
import type { Recording, TimelineMarker } from '../../run/recording.ts';
import { memberName } from '../../run/scene.ts';
import { type Band, computeBands } from '../../strip/bands.ts';
import type { AnyLesson } from './lesson.ts';
import { findRun, type PicturePosition, type RingPosition, stepTimes } from './position.ts';

export interface LessonStrip {
  readonly steps: readonly { readonly x: number; readonly name: string; readonly index: number }[];
  /** Coloured intervals that show elections and who leads. */
  readonly bands: readonly {
    readonly x: number;
    readonly width: number;
    readonly y: number;
    readonly type: Band['type'];
    readonly text: string;
  }[];
  readonly partitions: readonly { readonly x: number; readonly width: number }[];
  readonly crashes: readonly { readonly x: number; readonly name: string }[];
  readonly nowX: number;
}

const SUMMARY_LABEL = 'Your turn';
const ROW_HEIGHT = 17;
/** Crash markers closer than this many pixels are merged. */
const MERGE_DISTANCE = 24;

/**
 * Lays out the timeline of a lesson that has a custom picture. This timeline shows only the steps and the current
 * position.
 */
export function layOutPictureStrip({ lesson, index }: PicturePosition, width: number): LessonStrip {
  const steps = layOutSteps(lesson, width);
  return { steps, bands: [], partitions: [], crashes: [], nowX: steps[index]?.x ?? 0 };
}

function layOutSteps({ steps }: AnyLesson, width: number): LessonStrip['steps'] {
  const names = [...steps.map(({ name }) => name), SUMMARY_LABEL];
  return names.map((name, i) => ({ x: (width / names.length) * (i + 0.5), name, index: i }));
}

/** Lays out the timeline only up to `atUs`, because later events would reveal the answers to the lesson's questions. */
export function layOutLessonStrip(
  recording: Recording,
  position: RingPosition,
  atUs: number,
  width: number,
): LessonStrip {
  const { lesson, schedule, index } = position;
  const steps = layOutSteps(lesson, width);
  const stepWidth = width / steps.length;
  // A lesson may have several runs. The recording covers only the steps that belong to the current run.
  const { firstStep, lastStep } = findRun(lesson, schedule, index);
  const runStartUs = stepTimes(schedule, firstStep).playbackStartUs;
  const boundaries = [runStartUs, ...schedule.steps.slice(firstStep, lastStep + 1).map(([, endUs]) => endUs)];
  const timeToX = (us: number): number => {
    const step = boundaries.findLastIndex((boundary) => boundary <= us);
    const [fromUs = 0, toUs] = boundaries.slice(Math.max(0, step));
    if (step < 0) return stepWidth * firstStep;
    // Times after the last step all map to that step's end.
    return stepWidth * (firstStep + step + (toUs === undefined ? 0 : (us - fromUs) / (toUs - fromUs)));
  };
  const nowX = index === lesson.steps.length ? stepWidth * (index + 0.5) : timeToX(atUs);
  const visibleExtent = (fromUs: number, toUs: number): { x: number; width: number } => {
    const left = Math.min(nowX, timeToX(fromUs));
    return { x: left, width: Math.max(0, Math.min(nowX, toUs >= atUs ? nowX : timeToX(toUs)) - left) };
  };
  const bands = computeBands(recording).filter((band) => band.fromUs < atUs && band.toUs > runStartUs);
  return {
    steps,
    bands: bands.map((band, i) => {
      const isSecondRow = bands.slice(0, i).some(({ toUs, type }) => type !== 'none' && toUs > band.fromUs);
      const extent = visibleExtent(band.fromUs, band.toUs);
      return {
        ...extent,
        width: Math.max(0, extent.width - 1.5),
        y: isSecondRow ? ROW_HEIGHT : 0,
        type: band.type,
        text: bandLabel(band, extent.width),
      };
    }),
    partitions: findPartitions(recording, atUs).map(([fromUs, toUs]) => visibleExtent(fromUs, toUs)),
    crashes: findCrashes(recording, runStartUs, atUs).reduce<{ x: number; name: string }[]>(
      (markers, { atUs: crashUs, member }) => {
        const last = markers.at(-1);
        // Replicas that crash at almost the same time share one marker.
        if (last !== undefined && timeToX(crashUs) - last.x < MERGE_DISTANCE) last.name += `, ${memberName(member)}`;
        else markers.push({ x: timeToX(crashUs), name: memberName(member) });
        return markers;
      },
      [],
    ),
    nowX,
  };
}

function findCrashes({ markers }: Recording, fromUs: number, toUs: number): readonly TimelineMarker[] {
  return markers.filter(
    ({ type, text, atUs }) => type === 'fault' && text === 'crash' && atUs >= fromUs && atUs <= toUs,
  );
}

function bandLabel({ type, member }: Band, width: number): string {
  if (member === 0 || width < 18) return '';
  const text = type === 'leads' ? `${memberName(member)} leads` : `${memberName(member)}, unheard`;
  return width > text.length * 6.4 + 12 ? text : memberName(member);
}

function findPartitions({ partitions }: Recording, atUs: number): [fromUs: number, toUs: number][] {
  const pastPartitionStates = partitions.filter((each) => each.atUs <= atUs);
  return pastPartitionStates.flatMap(({ atUs: fromUs, links }, i) =>
    links.length > 0 ? [[fromUs, pastPartitionStates[i + 1]?.atUs ?? atUs]] : [],
  );
}
