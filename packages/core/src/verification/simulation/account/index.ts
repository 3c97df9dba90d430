export { Account } from './account.ts';
export { type AccountTextOptions, accountText, drawingOf } from './drawing.ts';
export { essenceOf } from './essence.ts';
export { hasDeeds } from './program-essence.ts';
export type { AccountEvent, AccountMessage, AccountStep, StateChange } from './step.ts';
export type { ToldMoment } from './tell.ts';
export { tell } from './tell-program.ts';
