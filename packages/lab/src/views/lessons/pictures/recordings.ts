/** Computes the frames of lessons that have their own picture. */
import type { PictureId, RecordFrames } from './pictures.ts';
import type { Frames, Script } from './script.ts';

const RECORDINGS: { readonly [Id in PictureId]: () => Promise<RecordFrames<Id>> } = {
  clocks: async () => (await import('./clocks/recording.ts')).recording,
  registers: async () => (await import('./registers/recording.ts')).recording,
  fleet: async () => (await import('./fleet/recording.ts')).recording,
  calls: async () => (await import('./calls/recording.ts')).recording,
  seeds: async () => (await import('./seeds/recording.ts')).recording,
};

export async function computeFrames({ picture, past, before, shows }: Script): Promise<Frames> {
  // The cast is safe, because a lesson's type guarantees that its parts belong to its picture.
  const recording = (await RECORDINGS[picture]()) as (
    past: readonly unknown[],
    next: readonly unknown[],
  ) => readonly unknown[];
  const first = recording(past, before);
  return { frames: [...first, ...recording([...past, ...before], shows)], asked: first.length - 1 };
}
