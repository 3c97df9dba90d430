/** Sends commands with the default options. Each must be resent or rejected after a reconnect. */
import { mustSettle, subject as Redis, serve } from './service.mjs';

const redis = new Redis('redis://redis').on('error', () => {});

serve({ count: () => mustSettle('INCR', redis.incr('visits')) });
