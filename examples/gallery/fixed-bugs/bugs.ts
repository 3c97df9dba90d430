/** Scenarios for the fixed bugs in ../README.md. The same scenario runs before and after each fix. */
import {
  crash,
  directWorkload,
  disk,
  network,
  type ProgramOptions,
  partition,
  pause,
  postgres,
  program,
  redis,
  scenario,
  seconds,
  swarm,
} from '@polder/testing';

export type Version = 'before' | 'after';

interface State {
  readonly violation: string | null;
  /** Describes a liveness condition that does not hold yet, if any. */
  readonly unmet: string | null;
}

interface Bug {
  /** The program's HTTP routes. Clients pick one at random for each request. */
  readonly routes: readonly string[];
  readonly faults: readonly ReturnType<typeof crash>[];
  readonly hosts?: () => NonNullable<ProgramOptions['hosts']>;
  readonly members?: number;
  readonly options?: Omit<Parameters<typeof scenario>[0], 'replicas'>;
}

const programUrl = (name: string) => new URL(`${name}.mjs`, import.meta.url);
const withRedis = () => ({ redis: redis() });
const withPostgres = () => ({ db: postgres() });

const DISK_FAULTS = [crash(), disk.slow(), pause()];
/** Faults that only cause delays. Use them for guarantees that hold only if no process dies. */
const DELAY_FAULTS = [network.any(), partition(), pause()];
/**
 * Kills processes without simulating power loss. A power loss closes no connections, so a peer that only reads would
 * hang with or without the fix.
 */
const KILL = crash({ loseUnsynced: false });
const KILL_AND_DELAY_FAULTS = [KILL, ...DELAY_FAULTS];
/** The latency of a server in another zone: long enough for other events to occur during a round trip. */
const CROSS_ZONE = { latency: { type: 'uniform', minUs: 2_000, maxUs: 8_000 } } as const;
const CROSS_REGION = { latency: { type: 'uniform', minUs: 30_000, maxUs: 50_000 } } as const;

export const BUGS: Readonly<Record<string, Bug>> = {
  'write-file-atomic-sync': { routes: ['save'], faults: DISK_FAULTS },
  'write-file-atomic-order': { routes: ['save'], faults: DISK_FAULTS },
  streamroller: { routes: ['log', 'clean'], faults: DISK_FAULTS },
  'sonic-boom': { routes: ['log', 'reopen'], faults: DISK_FAULTS },
  tarn: { routes: ['query'], faults: KILL_AND_DELAY_FAULTS, hosts: withRedis },
  'generic-pool': { routes: ['query'], faults: [pause()], hosts: withRedis, options: { clients: 6 } },
  'lru-cache': { routes: ['read'], faults: [pause()] },
  'rate-limiter-flexible': { routes: ['visit'], faults: [pause()], members: 2, options: { faultPhaseUs: seconds(3) } },
  'node-fetch': {
    routes: ['download'],
    faults: KILL_AND_DELAY_FAULTS,
    hosts: () => ({ upstream: programUrl('node-fetch-upstream') }),
  },
  ws: {
    routes: ['broadcast'],
    faults: KILL_AND_DELAY_FAULTS,
    hosts: () => ({ subscriber: programUrl('ws-subscriber') }),
  },
  pg: { routes: ['report'], faults: KILL_AND_DELAY_FAULTS, hosts: withPostgres },
  'pg-pool': { routes: ['query'], faults: KILL_AND_DELAY_FAULTS, hosts: withPostgres },
  'postgres-auth': { routes: ['query'], faults: DELAY_FAULTS, hosts: withPostgres },
  'postgres-chunk': { routes: ['query'], faults: DELAY_FAULTS, hosts: withPostgres },
  'postgres-migrations': { routes: ['ping'], faults: DELAY_FAULTS, hosts: withPostgres, members: 3 },
  'ioredis-scripts': { routes: ['count'], faults: KILL_AND_DELAY_FAULTS, hosts: withRedis },
  'ioredis-resend': { routes: ['count'], faults: [KILL], hosts: withRedis, options: CROSS_REGION },
  'node-redis': { routes: ['publish', 'listen'], faults: DELAY_FAULTS, hosts: withRedis, options: CROSS_ZONE },
  'redis-semaphore': { routes: ['work'], faults: DELAY_FAULTS, hosts: withRedis, options: CROSS_ZONE },
  bull: {
    routes: ['add'],
    faults: DELAY_FAULTS,
    hosts: withRedis,
    members: 2,
    options: { ...CROSS_ZONE, faultPhaseUs: seconds(6) },
  },
};

const request: ProgramOptions['operation'] = async ({ f, key, value }, { fetch }) => {
  const response = await fetch(`http://${key}:8080/${f}/${Number(value)}`);
  const text = await response.text();
  if (!response.ok) throw new Error(text);
  return null;
};

export async function createBugScenario(name: string, version: Version) {
  const bug = BUGS[name];
  if (bug === undefined) throw new Error(`Unknown bug "${name}". Set BUG to one of: ${Object.keys(BUGS).join(', ')}.`);
  const { routes, faults, hosts, members = 1, options } = bug;
  const replicas = await program<State>(programUrl(name), {
    members,
    hosts: hosts?.() ?? {},
    env: () => ({ PACKAGE: `${name}-${version}` }),
    operation: request,
    always: [{ name: 'Guarantee', holds: (states) => states.find((state) => state?.violation)?.violation ?? true }],
    settled: (states) => states.find((state) => state?.unmet)?.unmet ?? null,
  });
  const workload = directWorkload('requests', 'none', ({ draw, fresh }) => ({
    f: routes[draw(routes.length)] as string,
    key: `member-${1 + draw(members)}`,
    value: fresh(),
  }));
  return scenario({ replicas, faultPhaseUs: seconds(1), thinkUs: 50_000, ...options })
    .workload(workload)
    .faults(swarm(...faults))
    .eventually('the service is idle', { withinUs: seconds(30) });
}
