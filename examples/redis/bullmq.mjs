// Adds and processes jobs with BullMQ. Some jobs fail on their first attempt.
import { createServer } from 'node:http';
import { setTimeout as sleep } from 'node:timers/promises';
import { FlowProducer, Queue, Worker } from 'bullmq';
import { Redis } from 'ioredis';

const DELAY_MS = 400;
const ignoreErrors = (emitter) => emitter.on('error', () => {});
const connection = ignoreErrors(new Redis('redis://redis', { maxRetriesPerRequest: null }));
const queue = ignoreErrors(new Queue('jobs', { connection }));
const flows = ignoreErrors(new FlowProducer({ connection }));

const state = { completed: [], unfinished: null, broken: null };
globalThis.polder?.expose(() => state);

async function work(job) {
  if (job.name === 'delayed' && Date.now() < job.timestamp + DELAY_MS)
    state.broken = `${job.id} started before its delay had elapsed`;
  if (job.name === 'parent' && Object.keys(await job.getChildrenValues()).length < 2) {
    state.broken = `${job.id} began before its children were completed`;
  }
  if (job.stalledCounter > 0) globalThis.polder?.reached('a stalled job');
  await sleep(100);
  if (job.name === 'flaky' && job.attemptsMade === 0) throw new Error('try again');
  await connection.sadd('done', job.id);
  return job.id;
}

// `maxStalledCount` is high because injected faults can stall a job many times.
const options = { connection, concurrency: 2, lockDuration: 1000, stalledInterval: 1000, maxStalledCount: 1000 };
ignoreErrors(new Worker('jobs', work, options));

const flowNode = (name, jobId) => ({ name, queueName: 'jobs', opts: { jobId } });
const addersByKind = {
  plain: (jobId) => queue.add('plain', {}, { jobId }),
  urgent: (jobId) => queue.add('urgent', {}, { jobId, priority: 1 }),
  delayed: (jobId) => queue.add('delayed', {}, { jobId, delay: DELAY_MS }),
  flaky: (jobId) => queue.add('flaky', {}, { jobId, attempts: 2, backoff: 100 }),
  parent: (id) =>
    flows.add({ ...flowNode('parent', id), children: [flowNode('child', `${id}a`), flowNode('child', `${id}b`)] }),
};

/** Number of jobs that this process has added. If the count changes during a poll, the poll's result is stale. */
let addedCount = 0;

async function add(kind, id) {
  await addersByKind[kind](id);
  addedCount++;
  state.unfinished = null;
}

createServer((request, response) => {
  add(...request.url.split('/').slice(1)).then(
    () => response.writeHead(201).end(),
    () => response.writeHead(503).end(),
  );
}).listen(8080);

// Polls Redis, and exposes the number of unfinished jobs and the IDs of completed jobs to the checks.
for (;;) {
  await sleep(500);
  const countBeforePoll = addedCount;
  const unfinishedCount = await queue.getJobCountByTypes(
    'waiting',
    'active',
    'delayed',
    'prioritized',
    'waiting-children',
  );
  const completedIds = await connection.zrange(queue.toKey('completed'), 0, -1);
  const executedIds = await connection.smembers('done');
  state.completed = completedIds.filter((id) => executedIds.includes(id));
  state.unfinished = addedCount === countBeforePoll ? unfinishedCount : null;
}
