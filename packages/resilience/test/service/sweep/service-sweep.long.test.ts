import { createTimeColumn, testFigures } from '@polder/test-support/committed-figures';
import { service } from '../../../src/index.ts';
import { VirtualPlatform } from '../../../src/testing/index.ts';
import { createRandom, type Failure, type Load, listSituations, type Situation } from './situations.ts';

interface Job {
  readonly ms: number;
  readonly isBroken: boolean;
}

const RESET = Object.assign(new Error('read ECONNRESET'), { code: 'ECONNRESET' });
const RESPONSES = new Map([204, 429, 500, 502, 503].map((status) => [status, new Response(null, { status })]));

/** As most servers do, this one finishes the work of a caller who has left. */
function createServer(situation: Situation, clock: VirtualPlatform) {
  const { load, workers = Infinity, cap = Infinity, laterCap = cap, errorMs = 2, outage } = situation;
  const queue: (() => void)[] = [];
  let active = 0;
  function findFailure({ isBroken }: Job): Failure | undefined {
    const isLater = clock.now() >= 1.5 * load.ms;
    if (outage !== undefined && isLater && clock.now() < 2.5 * load.ms) return outage;
    if (active >= (isLater ? laterCap : cap)) return situation.refusal;
    return isBroken ? situation.breakage : undefined;
  }
  return (_url: unknown, init?: RequestInit) =>
    new Promise<Response>((resolve, reject) => {
      const { job, signal } = init as { job: Job; signal: AbortSignal | undefined };
      const answer = (how: Failure) => (how === 'reset' ? reject(RESET) : resolve(RESPONSES.get(+how) as Response));
      const work = () => {
        active++;
        clock.schedule(job.ms, () => {
          active--;
          answer(204);
          queue.shift()?.();
        });
      };
      signal?.addEventListener('abort', () => reject(signal.reason));
      const failure = findFailure(job);
      if (failure === 'silence') return;
      if (failure !== undefined) clock.schedule(errorMs, () => answer(failure));
      else if (active >= workers) queue.push(work);
      else work();
    });
}

type Send = (job: Job) => Promise<void>;

function startLoad(load: Load, jobs: Job[], send: Send, clock: VirtualPlatform, random: () => number): void {
  const { kind, size, ms, rounds = 1 } = load;
  if (kind === 'steady') {
    let atMs = 0;
    for (const job of jobs) {
      atMs += (-Math.log(1 - random()) * ms) / size;
      clock.schedule(atMs, () => void send(job));
    }
  } else if (kind === 'workers') {
    const pending = jobs.values();
    const work = async () => {
      for (const job of pending) await send(job);
    };
    for (let worker = 0; worker < size; worker++) void work();
  } else {
    for (let round = 0; round < rounds; round++) {
      const atMs = kind === 'burst after quick calls' ? 1_500 : 8_000 * round;
      clock.schedule(atMs, () => void jobs.slice(round * size, (round + 1) * size).map(send));
    }
  }
}

async function measure(situation: Situation) {
  const { load, method, spread, brokenShare = 0 } = situation;
  const { size, ms, rounds = 1, timeoutMs = 5_000 } = load;
  const clock = new VirtualPlatform();
  const random = createRandom(size + ms);
  const jobs = Array.from({ length: size * rounds }, () => ({
    ms: ms * (1 + spread * (2 * random() - 1)),
    isBroken: random() < brokenShare,
  }));
  const api = service('api', { runtime: clock.runtime, timeout: timeoutMs, fetch: createServer(situation, clock) });
  const request = (job: Job) =>
    api.fetch(`http://api.test/${job.isBroken ? 'broken' : 'healthy'}`, { method, job } as RequestInit);
  let successes = 0;
  let totalMs = 0;
  const send: Send = (job) => {
    const startMs = clock.now();
    const count = ({ ok }: Response) => {
      if (!ok) return;
      successes++;
      totalMs += clock.now() - startMs;
    };
    return request(job).then(count, () => undefined);
  };
  if (load.kind === 'burst after quick calls')
    for (let index = 0; index < 100; index++)
      clock.schedule(10 * index, () => void request({ ms: 5, isBroken: false }).catch(() => undefined));
  startLoad(load, jobs, send, clock, random);
  await clock.advance('1h');
  const calls = jobs.filter(({ isBroken }) => !isBroken).length;
  return { calls, failed: calls - successes, 'mean ms': Math.round(totalMs / Math.max(1, successes)) };
}

testFigures('the default service does no worse than the table says', {
  page: new URL('figures.md', import.meta.url),
  columns: {
    failed: { findLimit: (committed, { calls = 0 }) => 1.2 * committed + Math.max(3, 0.02 * calls) },
    'mean ms': createTimeColumn(1.5, 50),
  },
  situations: listSituations(),
  measure,
});
