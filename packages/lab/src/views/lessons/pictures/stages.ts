/** Lazy loaders for the components that draw the pictures. */
import type { PictureId, Stage } from './pictures.ts';

export const STAGE_LOADERS: { readonly [Id in PictureId]: () => Promise<Stage<Id>> } = {
  clocks: async () => (await import('./clocks/stage.tsx')).stage,
  registers: async () => (await import('./registers/stage.tsx')).stage,
  fleet: async () => (await import('./fleet/stage.tsx')).stage,
  calls: async () => (await import('./timeline/stage.tsx')).stage,
  seeds: async () => (await import('./seeds/stage.tsx')).stage,
};
