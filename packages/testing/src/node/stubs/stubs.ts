import type { Stub } from '../modules/resolver.ts';
import { NotSimulated } from '../not-simulated.ts';
import { threadStreamOf } from './thread-stream.ts';

/** Packages that cannot work in the simulator, and what every program gets instead. */
export const STUBS: Readonly<Record<string, Stub>> = {
  // Synchronous calls take no virtual time.
  'atomic-sleep': () => () => {},
  nock: nockOf,
  'thread-stream': threadStreamOf,
};

/** nock hooks into parts of Node that simulated connections do not use, so requests would silently pass it. */
function nockOf(): unknown {
  const nock = (): never => {
    throw new NotSimulated(
      'nock',
      'it cannot intercept simulated connections',
      'Simulate the external API with the option `hosts`',
    );
  };
  const nothing = (): void => {};
  // Hooks call these for the other tests of a file.
  return Object.assign(nock, {
    activate: nothing,
    cleanAll: nothing,
    disableNetConnect: nothing,
    enableNetConnect: nothing,
    restore: nothing,
  });
}
