/**
 * Checks that each recipe keeps its promise while a condition lasts. The recipes have their default settings, and the
 * time limits are those of `recipes/README.md`.
 */
import { put } from '../../../src/store/operations.ts';
import type { LockHandle, ScheduledRun } from '../../../src/store/types.ts';
import type { Client, Fleet } from './fleet.ts';

const SECOND = 1_000;
const MINUTE = 60 * SECOND;
/** The time limit for a free lock or permit, for a handover, and for a new leader or instance to become known. */
const RESPONSE_MS = 15 * SECOND;
/** The time limit for replacing a process that has died, and for dropping an instance. It includes the default `ttl`. */
const TAKEOVER_MS = 30 * SECOND;
/** The time limit for a due job or a scheduled run. */
const START_MS = 30 * SECOND;
/** How late a rate limit's window may end. */
const WINDOW_DELAY_MS = MINUTE;

export type Workload = (fleet: Fleet) => Promise<void>;

const forever = (): Promise<never> => new Promise(() => undefined);

/** Tracks the holder of a lock or of leadership. A live process must never lose either. */
class Holders {
  current: Client | null = null;
  readonly #fleet: Fleet;

  constructor(fleet: Fleet) {
    this.#fleet = fleet;
  }

  async hold(client: Client, { signal, held }: LockHandle, ms: number): Promise<void> {
    const fleet = this.#fleet;
    if (this.current?.process.isKilled === false)
      fleet.violate('One holder', `${client.name} and ${this.current.name} are both the holder`);
    this.current = client;
    await client.process.clock.sleep(ms);
    if (signal.aborted || !(await client.store.txn([held], [put('guarded', '')])).succeeded)
      fleet.violate('Stable holder', `${client.name} is alive, but is no longer the holder`);
    this.current = null;
  }

  waitForNext(ms: number): Promise<void> {
    const hasHolder = (): boolean => this.current?.process.isKilled === false;
    return this.#fleet.waitUntil(ms, 'Handover', 'a waiting process becomes the holder', hasHolder);
  }
}

/** Lets each process hold once, and kills one of the first two holders. `acquire` calls `hold` when it is the holder. */
async function takeTurns(
  fleet: Fleet,
  clients: readonly Client[],
  acquire: (client: Client, hold: (handle: LockHandle) => Promise<void>) => Promise<void>,
  onHolder: (holder: Client) => Promise<void> = async () => undefined,
): Promise<void> {
  const { random, clock } = fleet;
  const holders = new Holders(fleet);
  for (const client of clients)
    void acquire(client, (handle) => holders.hold(client, handle, random.between(RESPONSE_MS + SECOND, MINUTE)));
  const fatalTurn = random.between(0, 1);
  for (const turn of clients.keys()) {
    await holders.waitForNext(turn === fatalTurn + 1 ? TAKEOVER_MS : RESPONSE_MS);
    const holder = holders.current as Client;
    await onHolder(holder);
    if (turn === fatalTurn) fleet.kill(holder);
    else while (holders.current === holder) await clock.sleep(250);
  }
}

const lock: Workload = (fleet) =>
  takeTurns(fleet, fleet.startClients(), async ({ store, name }, hold) => {
    const handle = await store.lock('index');
    await hold(handle);
    await handle.release().catch(() => fleet.violate('Release', `${name} could not release its lock`));
  });

const election: Workload = (fleet) => {
  const clients = fleet.startClients();
  const shownLeaders = new Map<Client, string | undefined>();
  const observe = async (client: Client): Promise<void> => {
    for await (const leader of client.store.leader('cron')) shownLeaders.set(client, leader?.value);
  };
  for (const client of clients) void observe(client);
  return takeTurns(
    fleet,
    clients,
    ({ store, name }, hold) => store.lead('cron', hold, { value: name }),
    ({ name }) =>
      fleet.waitUntil(RESPONSE_MS, 'Known leader', `all processes show ${name}`, () =>
        clients.every((client) => client.process.isKilled || shownLeaders.get(client) === name),
      ),
  );
};

const discovery: Workload = async (fleet) => {
  const { random, clock } = fleet;
  const clients = fleet.startClients();
  const shownServices = new Map<Client, ReadonlyMap<string, { readonly text: string }>>();
  /** The instances that are registered, and that every caller has listed. */
  const listedKeys = new Set<string>();
  const follow = async (client: Client): Promise<void> => {
    for await (const services of client.store.follow({ prefix: 'services/api/' })) {
      shownServices.set(client, services);
      for (const key of listedKeys)
        if (!services.has(key)) fleet.violate('Live instances', `${client.name} has dropped ${key}`);
    }
  };
  const waitUntilShown = (ms: number, invariant: string, key: string, text: string | undefined): Promise<void> =>
    fleet.waitUntil(ms, invariant, `all callers show ${key} as ${text ?? 'absent'}`, () =>
      clients.every((client) => client.process.isKilled || shownServices.get(client)?.get(key)?.text === text),
    );
  for (const client of clients) void follow(client);
  const victim = random.pick(clients);
  const runInstance = async (client: Client, id: number): Promise<void> => {
    const key = `services/api/${id}`;
    const registered = client.store.register('api', String(id), 1);
    const [registration] = await Promise.all([registered, waitUntilShown(RESPONSE_MS, 'New instances', key, '1')]);
    listedKeys.add(key);
    await client.process.clock.sleep(random.between(0, 30 * SECOND));
    await Promise.all([registration.update(2), waitUntilShown(RESPONSE_MS, 'New instances', key, '2')]);
    await clock.sleep(random.between(0, 30 * SECOND));
    listedKeys.delete(key);
    if (client === victim) fleet.kill(client);
    else await registration.close();
    await waitUntilShown(TAKEOVER_MS, 'Dead instances', key, undefined);
  };
  await Promise.all(clients.map(runInstance));
};

/** Returns a function that records one use of a rate limit, and checks the window that ends with it. */
function createRateChecker(fleet: Fleet, limit: number, perMs: number): () => void {
  const useTimesMs: number[] = [];
  return () => {
    const spanMs = fleet.nowMs - (useTimesMs.at(-limit) ?? Number.NEGATIVE_INFINITY);
    if (spanMs < perMs) fleet.violate('Rate', `${limit + 1} uses took ${spanMs} ms, with ${limit} per ${perMs} ms`);
    useTimesMs.push(fleet.nowMs);
  };
}

const rateLimit: Workload = async (fleet) => {
  const { random, clock, server } = fleet;
  const options = { limit: random.pick([3, 6]), per: random.pick([SECOND, MINUTE, 10 * MINUTE]) };
  const clients = fleet.startClients();
  const recordUse = createRateChecker(fleet, options.limit, options.per);
  let useCount = 0;
  const take = async ({ store }: Client): Promise<void> => {
    await store.rateLimit('mail', options).take();
    recordUse();
    useCount++;
  };
  await Promise.all(
    clients.map((client) => fleet.expectWithin(RESPONSE_MS, 'Free permit', `${client.name} gets one`, take(client))),
  );
  const takeForever = async (client: Client): Promise<never> => {
    for (;;) await take(client);
  };
  for (const client of clients) void takeForever(client);
  // Each new leader renews all leases, so the permits of a long window must end without them.
  const changeLeaders = async (): Promise<never> => {
    for (;;) await clock.sleep(random.between(MINUTE, 5 * MINUTE)).then(() => server.changeLeader());
  };
  if (random.chance(0.5)) void changeLeaders();
  for (let window = 0; window < 3; window++) {
    const countBefore = useCount;
    await fleet.waitUntil(
      options.per + WINDOW_DELAY_MS,
      'Window ends',
      'a waiter gets a permit',
      () => useCount > countBefore,
    );
    await clock.sleep(options.per / 2);
  }
};

const queue: Workload = async (fleet) => {
  const { random } = fleet;
  const rate = random.pick([
    undefined,
    { limit: 100, per: MINUTE },
    { limit: 2, per: random.pick([SECOND, 10 * MINUTE]) },
  ]);
  const clients = fleet.startClients();
  const recordStart = rate === undefined ? () => undefined : createRateChecker(fleet, rate.limit, rate.per);
  const openQueue = ({ store }: Client) => store.queue<number>('mail', { rateLimit: rate });
  const completedJobs = new Set<number>();
  const fatalJob = random.between(0, 3);
  const workers = clients.slice(0, random.between(2, 3));
  let onKilled: (victim: Client) => void = () => undefined;
  for (const client of workers) {
    void openQueue(client).work(async ({ value, attempt }) => {
      recordStart();
      if (value === fatalJob && attempt === 1) {
        fleet.kill(client);
        onKilled(client);
        await forever();
      }
      if (completedJobs.has(value)) fleet.violate('Job once', `${client.name} runs job ${value} again`);
      completedJobs.add(value);
      await client.process.clock.sleep(random.between(0, SECOND));
    });
  }
  for (let job = 0; job < 4; job++) {
    const liveClients = clients.filter(({ process }) => !process.isKilled);
    const producer = random.pick(liveClients);
    // A delay follows the clocks, so it ends hours late if no worker's clock is as far ahead as the producer's.
    const isAhead = workers.every(({ process }) => process.isKilled || process.skewMs < producer.process.skewMs);
    const after = isAhead ? 0 : random.pick([0, 20 * SECOND]);
    const added = openQueue(producer).add(job, { after, key: random.pick([undefined, 'ann']) });
    // The job may kill its own producer before `add` has its answer.
    const producerKilled = new Promise<void>((resolve) => {
      onKilled = (victim) => {
        if (victim === producer) resolve();
      };
    });
    await Promise.race([added, producerKilled]);
    const windowMs = rate?.limit === 2 ? rate.per + WINDOW_DELAY_MS : 0;
    const limitMs = after + windowMs + START_MS + (job === fatalJob ? TAKEOVER_MS : 0);
    await fleet.waitUntil(limitMs, 'Job starts', `job ${job} starts`, () => completedJobs.has(job));
    // Lets the worker record the end. Otherwise the next job could kill it first, and this job would run again.
    await fleet.clock.sleep(RESPONSE_MS);
  }
};

const schedule: Workload = async (fleet) => {
  const { random, clock } = fleet;
  const times = random.pick([{ every: MINUTE }, { cron: '* * * * *' }]);
  const clients = fleet.startClients();
  const runs: { readonly client: Client; readonly dueMs: number; readonly startedMs: number }[] = [];
  const start = async (client: Client, signal: AbortSignal): Promise<void> => {
    const run = ({ dueMs }: ScheduledRun): void => {
      const previous = runs.at(-1);
      if (previous !== undefined && dueMs <= previous.dueMs)
        fleet.violate('Run once', `${client.name} runs for a time ${previous.dueMs - dueMs} ms before the last run's`);
      // Between processes, only a wrong clock can skip a due time.
      const hasSameClock = runs.slice(-2).every((other) => other.client.process.skewMs === client.process.skewMs);
      if (runs.length > 1 && hasSameClock && 'cron' in times && dueMs > (previous?.dueMs ?? 0) + MINUTE)
        fleet.violate('No lost run', `${client.name} has skipped a due time`);
      runs.push({ client, dueMs, startedMs: fleet.nowMs });
    };
    const onError = (error: unknown): void => fleet.violate('Run once', `${client.name} reports ${String(error)}`);
    await client.store.schedule('report', run, { ...times, signal, onError });
  };
  const stopControllers = new Map<Client, AbortController>();
  const restart = (client: Client): void => {
    stopControllers.get(client)?.abort();
    const controller = new AbortController();
    stopControllers.set(client, controller);
    void start(client, controller.signal);
  };
  for (const client of clients) restart(client);
  const fatalRound = random.between(0, 7);
  for (let round = 0; round < 8; round++) {
    const runCount = runs.length;
    await fleet.waitUntil(MINUTE + START_MS, 'Schedule runs', 'the next run starts', () => runs.length > runCount);
    await clock.sleep(RESPONSE_MS);
    const { client } = runs.at(-1) as (typeof runs)[number];
    // Without the process that is furthest ahead, a schedule must either wait for hours or repeat due times.
    const isReplaceable = clients.some((other) => other !== client && other.process.skewMs >= client.process.skewMs);
    if (round === fatalRound && isReplaceable) fleet.kill(client);
    else if (random.chance(0.5)) await client.process.clock.sleep(1).then(() => restart(client));
  }
};

export const WORKLOADS: readonly Workload[] = [lock, election, discovery, rateLimit, queue, schedule];
