/** Allows five requests per second. No request may be rejected because of an expired window. */
import { guarantee, serve, subject } from './service.mjs';

const limiter = new subject.RateLimiterMemory({ points: 5, duration: 1 });

serve({
  visit: () =>
    limiter.consume('user').catch(({ msBeforeNext }) => {
      guarantee(msBeforeNext >= 0, `a request is rejected ${-msBeforeNext} ms after its window has ended`);
    }),
});
