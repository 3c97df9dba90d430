/** Calls a script in a pipeline. The client must load the script itself: only a disconnect may fail the call. */
import { guarantee, subject as Redis, serve } from './service.mjs';

const redis = new Redis('redis://redis').on('error', () => {});
redis.defineCommand('count', { numberOfKeys: 1, lua: "return redis.call('incr', KEYS[1])" });
let disconnects = 0;
redis.on('close', () => disconnects++);

serve({
  async count() {
    if (redis.status !== 'ready') throw new Error('Redis is not connected.');
    const before = disconnects;
    const [[error]] = await redis.pipeline().count('visits').exec();
    guarantee(error === null || disconnects > before, `a healthy connection answers ${error?.message}`);
  },
});
