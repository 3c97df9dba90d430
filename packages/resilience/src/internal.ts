/** What Polder's other packages need. These names are not public, and may change in any release. */

export { isTimeout } from './classify/classify.ts';
export { isSafeMethod, noteIfUploadFailed } from './http/client-errors.ts';
export { copyFetchArguments, type FetchArguments } from './http/fetch-arguments.ts';
export { STREAM_AFTER_MS, watchBody } from './http/watched-body.ts';
export { scheduleInSteps } from './runtime/stepped-timer.ts';
export { systemRuntime } from './runtime/system.ts';
export { BALANCED_TARGET, type BalancedRequest, type BalancedTarget } from './service/balanced-target.ts';
