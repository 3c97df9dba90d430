/** Measures one protocol in the simulator. The same contestant always gives the same numbers. */
import { assert } from '../../../base/assert.ts';
import type { ProtocolTypes } from '../../simulation/protocol.ts';
import { Simulation } from '../../simulation/simulation.ts';
import type { Latency, Region } from '../../simulation/world/latency.ts';
import { LOCAL_LATENCY, NORMAL_NETWORK } from '../../simulation/world/network.ts';
import { quantileOf } from '../plan/quantile.ts';
import type { Contestant } from './contestant.ts';
import { Meter, type Traffic } from './meter.ts';
import { type Write, Writers } from './writers.ts';

/** What one write costs, without the messages that members exchange anyway. */
export interface CommitCost extends Traffic {
  /** Message delays until the answer. Disks take no time here. */
  readonly delays: number;
}

export interface Latencies {
  readonly p50Us: number;
  readonly p99Us: number;
}

export const TROUBLES = ['the leader stops', 'one member is slow', 'a link is cut in one direction'] as const;
export type Trouble = (typeof TROUBLES)[number];

const WRITES = 100;
const SETTLE_US = 15_000_000;
const DELAY_US = 1_000;
/** How long clients keep writing after a fault is injected. */
export const OBSERVED_US = 10_000_000;
const SLOW_US = 200_000;
const SEEDS_MAX = 200;
/** The interval between the writes that probe for outages. */
const PACE_US = 50_000;
const AWAY: readonly Region[] = ['virginia', 'ireland', 'frankfurt', 'oregon', 'singapore'];

export function measureCommit(contestant: Contestant, members: number): CommitCost {
  const meter = new Meter();
  const latency: Latency = { type: 'uniform', minUs: DELAY_US, maxUs: DELAY_US };
  const { simulation, writers, leader } = begin(contestant, members, { latency, meter, diskUs: 1 });
  const before = meter.traffic;
  const sinceUs = simulation.nowUs;
  writers.begin([leader]);
  simulation.runUntil(() => writers.done.length >= WRITES, OBSERVED_US);
  writers.end();
  const busyUs = simulation.nowUs - sinceUs;
  const count = writers.done.length;
  const busy = meter.traffic;
  simulation.run(busyUs);
  const idle = meter.traffic;
  const each = (of: keyof Traffic): number => (busy[of] - before[of] - (idle[of] - busy[of])) / count;
  const delays = quantile(writers.done.map(tookUs), 0.5) / DELAY_US;
  return { messages: each('messages'), bytes: each('bytes'), syncs: each('syncs'), delays };
}

export function measureLatency(contestant: Contestant, members: number, where: 'LAN' | 'regions'): Latencies {
  const regions = Array.from({ length: members }, (_, i) => AWAY[i % AWAY.length] as Region);
  const latency: Latency = where === 'LAN' ? LOCAL_LATENCY : { type: 'regions', regions, jitterPercent: 10 };
  const { simulation, writers, leader } = begin(contestant, members, { latency, isAtFirst: where === 'regions' });
  writers.begin([leader]);
  simulation.runUntil(() => writers.done.length >= 10 * WRITES, 100 * OBSERVED_US);
  const took = writers.done.map(tookUs);
  return { p50Us: quantile(took, 0.5), p99Us: quantile(took, 0.99) };
}

/** Returns the longest time without any response, while clients at all running members write continuously. */
export function measureOutage(contestant: Contestant, members: number, trouble: Trouble): number {
  const { simulation, writers, leader } = begin(contestant, members, { latency: LOCAL_LATENCY, paceUs: PACE_US });
  const others = simulation.ids.filter((id) => id !== leader);
  const [victim = leader] = others;
  writers.begin(simulation.ids);
  simulation.run(1_000_000);
  const sinceUs = simulation.nowUs;
  if (trouble === 'the leader stops') simulation.crash(leader);
  else if (trouble === 'one member is slow') slow(simulation, victim);
  else simulation.blockOneWay(leader, victim);
  simulation.run(OBSERVED_US);
  const times = [sinceUs, ...writers.done.map(({ answeredUs }) => answeredUs), simulation.nowUs];
  const after = times.filter((atUs) => atUs >= sinceUs).toSorted((a, b) => a - b);
  return after.reduce((longest, atUs, i) => Math.max(longest, atUs - (after[i - 1] ?? atUs)), 0);
}

/** Everything that the member sends and receives takes longer. */
function slow(simulation: Simulation<ProtocolTypes>, victim: number): void {
  const placeOf = simulation.ids.map((id) => (id === victim ? 1 : 0));
  const late: Latency = { type: 'uniform', minUs: SLOW_US, maxUs: SLOW_US };
  const between = [
    [LOCAL_LATENCY, late],
    [late, late],
  ];
  simulation.setWeather({ ...NORMAL_NETWORK, latency: { type: 'links', placeOf, between } });
}

function tookUs({ askedUs, answeredUs }: Write): number {
  return answeredUs - askedUs;
}

interface Beginning {
  readonly latency: Latency;
  readonly paceUs?: number;
  readonly meter?: Meter;
  /** How long disks take. Default: as usual. */
  readonly diskUs?: number;
  /** Whether member 1 must lead, so that all protocols write in the same region. */
  readonly isAtFirst?: boolean;
}

/** Starts a cluster that serves clients. Members without a leader are all alike, so their client is at member 1. */
function begin(contestant: Contestant, members: number, options: Beginning) {
  const { latency, paceUs = 0, meter = new Meter(), diskUs, isAtFirst = false } = options;
  const diskSpeed = diskUs === undefined ? {} : { diskSpeed: { minLatencyUs: diskUs, maxLatencyUs: diskUs } };
  for (let seed = 1; seed <= SEEDS_MAX; seed++) {
    const protocol = meter.over(contestant.protocol(members));
    const simulation = new Simulation<ProtocolTypes>({ protocol, seed, latency, mayStop: true, ...diskSpeed });
    meter.watch(simulation);
    const first = new Writers(simulation, contestant);
    first.begin(simulation.ids);
    simulation.runUntil(() => first.done.length > 0, SETTLE_US);
    first.end();
    simulation.run(1_000_000);
    const leader = simulation.status().find((status) => status?.leads === true)?.id ?? 1;
    if (first.done.length === 0 || (isAtFirst && leader !== 1)) continue;
    return { simulation, writers: new Writers(simulation, contestant, paceUs), leader };
  }
  throw new Error(`${contestant.name} with ${members} members served no client in ${SEEDS_MAX} seeds`);
}

function quantile(values: readonly number[], part: number): number {
  assert(values.length > 0, 'a client had an answer');
  return quantileOf(
    values.toSorted((a, b) => a - b),
    part,
  );
}
