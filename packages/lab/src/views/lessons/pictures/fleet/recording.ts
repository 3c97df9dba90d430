/** Computes frames that show a service and its clients during a short outage, as in the Load view. */
import { BROWNOUT, type FleetSample, simulateFleet } from '@polder/resilience/fleet/internal';
import { DEFAULT_SETTINGS, formatSettings, type Settings, toFleetOptions } from '../../../load/settings.ts';

/** One instruction in a lesson's script for this picture. */
export type Cue =
  /** Restarts the simulation with different client settings. Playback starts at `atS` seconds. */
  | { readonly type: 'begin'; readonly settings: Partial<Settings>; readonly atS: number }
  | { readonly type: 'run'; readonly untilS: number };

export interface Frame {
  readonly settings: Settings;
  readonly samples: readonly FleetSample[];
  /** The samples of the previous run, or null. */
  readonly previousSamples: readonly FleetSample[] | null;
  /** The time up to which the run is shown. */
  readonly atMs: number;
}

const cache = new Map<string, readonly FleetSample[]>();

export function recordFrames(pastCues: readonly Cue[], nextCues: readonly Cue[]): Frame[] {
  let frame = pastCues.reduce(applyCue, { settings: DEFAULT_SETTINGS, samples: [], previousSamples: null, atMs: 0 });
  if (nextCues.length === 0) return [frame];
  const frames: Frame[] = [];
  for (const cue of nextCues) {
    const { atMs } = frame;
    frame = applyCue(frame, cue);
    for (let ms = atMs + BROWNOUT.sampleMs; cue.type === 'run' && ms < frame.atMs; ms += BROWNOUT.sampleMs) {
      frames.push({ ...frame, atMs: ms });
    }
    frames.push(frame);
  }
  return frames;
}

function applyCue(frame: Frame, cue: Cue): Frame {
  if (cue.type === 'run') return { ...frame, atMs: cue.untilS * 1_000 };
  const settings = { ...DEFAULT_SETTINGS, ...cue.settings };
  const previousSamples = frame.samples.length === 0 ? null : frame.samples;
  return { settings, samples: getSamples(settings), previousSamples, atMs: cue.atS * 1_000 };
}

function getSamples(settings: Settings): readonly FleetSample[] {
  const cacheKey = formatSettings(settings);
  const samples = cache.get(cacheKey) ?? simulateFleet(toFleetOptions(settings));
  cache.set(cacheKey, samples);
  return samples;
}
