export { causalSlice } from './causal-slice.ts';
export { createDrawing, formatStory } from './drawing.ts';
export type { StoryMoment } from './format.ts';
export { narrateStory } from './format-program.ts';
export { hasProgramActions } from './program-slice.ts';
export { StoryRecorder } from './recorder.ts';
export type { StateChange, StoryEvent, StoryMessage, StoryStep } from './step.ts';
