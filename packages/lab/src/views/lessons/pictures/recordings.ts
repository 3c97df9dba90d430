/** Computes the animation frames of a lesson's picture (a custom illustration), from its cues (instructions). */
import type { PictureId, RecordFrames } from './pictures.ts';
import type { Frames, Script } from './script.ts';

const RECORDERS: { readonly [Id in PictureId]: () => Promise<RecordFrames<Id>> } = {
  clocks: async () => (await import('./clocks/recording.ts')).recordFrames,
  registers: async () => (await import('./registers/recording.ts')).recordFrames,
  fleet: async () => (await import('./fleet/recording.ts')).recordFrames,
  calls: async () => (await import('./calls/recording.ts')).recordFrames,
  seeds: async () => (await import('./seeds/recording.ts')).recordFrames,
};

export async function computeFrames({ picture, pastCues, introCues, answerCues }: Script): Promise<Frames> {
  // The cast is safe: a lesson's type guarantees that its cues are valid input for its picture.
  const recordFrames = (await RECORDERS[picture]()) as (
    pastCues: readonly unknown[],
    nextCues: readonly unknown[],
  ) => readonly unknown[];
  const introFrames = recordFrames(pastCues, introCues);
  return {
    frames: [...introFrames, ...recordFrames([...pastCues, ...introCues], answerCues)],
    questionFrameIndex: introFrames.length - 1,
  };
}
