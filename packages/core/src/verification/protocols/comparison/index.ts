export { type Compared, comparing } from './comparison.ts';
export { CONTESTANTS, type Contestant, type Theory } from './contestant.ts';
export { OBSERVED_US, TROUBLES, type Trouble } from './measure.ts';
