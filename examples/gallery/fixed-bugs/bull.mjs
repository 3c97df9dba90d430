/** Workers remove each job that they have completed. A removed job must not run again. */
import { setTimeout as sleep } from 'node:timers/promises';
import Redis from 'ioredis';
import { guarantee, subject as Queue, randomBelow, serve } from './service.mjs';

const ledger = new Redis('redis://redis');
const queue = new Queue('mails', 6379, 'redis');

queue.process(async ({ jobId }) => {
  guarantee((await ledger.sismember('removed', jobId)) === 0, `job ${jobId} runs again after it was removed`);
  await sleep(randomBelow(20));
});
queue.on('completed', (job) =>
  job.remove().then(
    () => ledger.sadd('removed', job.jobId),
    (error) => console.error(error.message),
  ),
);

serve({ add: (id) => queue.add({ id }) });
