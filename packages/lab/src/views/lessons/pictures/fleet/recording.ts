/** A service with a short outage and its clients, as in the Load view, told second by second. */
import { BROWNOUT, type FleetSample, simulateFleet } from '@polder/resilience/fleet';
import { FIRST, fleetOf, formatSettings, type Settings } from '../../../load/settings.ts';

export type Part =
  /** The same outage happens again, with other clients. The picture begins at this second. */
  | { readonly type: 'begin'; readonly settings: Partial<Settings>; readonly atS: number }
  | { readonly type: 'run'; readonly untilS: number };

export interface Frame {
  readonly settings: Settings;
  readonly samples: readonly FleetSample[];
  /** What clients got in the last run, or null. */
  readonly before: readonly FleetSample[] | null;
  /** Until when the run is shown. */
  readonly atMs: number;
}

const known = new Map<string, readonly FleetSample[]>();

export function recording(past: readonly Part[], next: readonly Part[]): Frame[] {
  let frame = past.reduce(after, { settings: FIRST, samples: [], before: null, atMs: 0 });
  if (next.length === 0) return [frame];
  const frames: Frame[] = [];
  for (const part of next) {
    const { atMs } = frame;
    frame = after(frame, part);
    for (let ms = atMs + BROWNOUT.sampleMs; part.type === 'run' && ms < frame.atMs; ms += BROWNOUT.sampleMs) {
      frames.push({ ...frame, atMs: ms });
    }
    frames.push(frame);
  }
  return frames;
}

function after(frame: Frame, part: Part): Frame {
  if (part.type === 'run') return { ...frame, atMs: part.untilS * 1_000 };
  const settings = { ...FIRST, ...part.settings };
  const before = frame.samples.length === 0 ? null : frame.samples;
  return { settings, samples: samplesOf(settings), before, atMs: part.atS * 1_000 };
}

function samplesOf(settings: Settings): readonly FleetSample[] {
  const name = formatSettings(settings);
  const samples = known.get(name) ?? simulateFleet(fleetOf(settings));
  known.set(name, samples);
  return samples;
}
