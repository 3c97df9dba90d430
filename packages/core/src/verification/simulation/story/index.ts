export { essenceOf } from './causal-slice.ts';
export { type AccountTextOptions, accountText, drawingOf } from './drawing.ts';
export type { ToldMoment } from './format.ts';
export { tell } from './format-program.ts';
export { hasDeeds } from './program-slice.ts';
export { Account } from './recorder.ts';
export type { AccountEvent, AccountMessage, AccountStep, StateChange } from './step.ts';
