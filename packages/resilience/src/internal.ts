/** Plumbing for Polder's other packages. It is not public, and may change in any release. */
export { isTimeout } from './base/classify.ts';
export { isSafeMethod } from './base/service-error.ts';
export { watchBody } from './base/watched-body.ts';
export { scheduleInSteps } from './runtime/stepped-timer.ts';
