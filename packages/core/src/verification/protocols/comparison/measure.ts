/** Measures one protocol in the simulator. The results are deterministic. */
import { assert } from '../../../base/assert.ts';
import type { ProtocolTypes } from '../../simulation/protocol.ts';
import { Simulation } from '../../simulation/simulation.ts';
import type { Latency, Region } from '../../simulation/world/latency.ts';
import { LOCAL_LATENCY, NORMAL_NETWORK } from '../../simulation/world/network.ts';
import { sortedQuantile } from '../plan/quantile.ts';
import type { ComparedProtocol } from './contestant.ts';
import { Meter, type Traffic } from './meter.ts';
import { type CompletedWrite, Writers } from './writers.ts';

/** The cost of one write, excluding background traffic such as heartbeats. */
export interface CommitCost extends Traffic {
  /** The time from request to response, measured in one-way message delays. Disk latency is excluded. */
  readonly delays: number;
}

export interface Latencies {
  readonly p50Us: number;
  readonly p99Us: number;
}

/** The faults for which the length of the outage is measured. */
export const OUTAGE_FAULTS = ['the leader stops', 'one member is slow', 'a link is cut in one direction'] as const;
export type OutageFault = (typeof OUTAGE_FAULTS)[number];

const WRITE_COUNT = 100;
const WARM_UP_TIMEOUT_US = 15_000_000;
const MESSAGE_DELAY_US = 1_000;
/** How long clients keep writing after a fault is injected. */
export const OBSERVATION_WINDOW_US = 10_000_000;
const SLOW_LINK_DELAY_US = 200_000;
const MAX_SEEDS = 200;
/** The interval between the writes that probe for outages. */
const PROBE_INTERVAL_US = 50_000;
const REGIONS: readonly Region[] = ['virginia', 'ireland', 'frankfurt', 'oregon', 'singapore'];

export function measureCommit(subject: ComparedProtocol, members: number): CommitCost {
  const meter = new Meter();
  const latency: Latency = { type: 'uniform', minUs: MESSAGE_DELAY_US, maxUs: MESSAGE_DELAY_US };
  const { simulation, writers, leader } = startCluster(subject, members, { latency, meter, diskLatencyUs: 1 });
  const initialTraffic = meter.traffic;
  const startUs = simulation.nowUs;
  writers.start([leader]);
  simulation.runUntil(() => writers.completedWrites.length >= WRITE_COUNT, OBSERVATION_WINDOW_US);
  writers.stop();
  const busyUs = simulation.nowUs - startUs;
  const count = writers.completedWrites.length;
  const trafficAfterWrites = meter.traffic;
  simulation.run(busyUs);
  const trafficAfterIdle = meter.traffic;
  const perWrite = (metric: keyof Traffic): number =>
    (trafficAfterWrites[metric] - initialTraffic[metric] - (trafficAfterIdle[metric] - trafficAfterWrites[metric])) /
    count;
  const delays = quantile(writers.completedWrites.map(latencyUs), 0.5) / MESSAGE_DELAY_US;
  return { messages: perWrite('messages'), bytes: perWrite('bytes'), syncs: perWrite('syncs'), delays };
}

export function measureLatency(subject: ComparedProtocol, members: number, topology: 'LAN' | 'regions'): Latencies {
  const regions = Array.from({ length: members }, (_, i) => REGIONS[i % REGIONS.length] as Region);
  const latency: Latency = topology === 'LAN' ? LOCAL_LATENCY : { type: 'regions', regions, jitterPercent: 10 };
  const { simulation, writers, leader } = startCluster(subject, members, {
    latency,
    firstMemberMustLead: topology === 'regions',
  });
  writers.start([leader]);
  simulation.runUntil(() => writers.completedWrites.length >= 10 * WRITE_COUNT, 100 * OBSERVATION_WINDOW_US);
  const latenciesUs = writers.completedWrites.map(latencyUs);
  return { p50Us: quantile(latenciesUs, 0.5), p99Us: quantile(latenciesUs, 0.99) };
}

/**
 * Injects a fault while clients write continuously through every running member. Returns the longest gap between two
 * successful writes.
 */
export function measureOutage(subject: ComparedProtocol, members: number, fault: OutageFault): number {
  const { simulation, writers, leader } = startCluster(subject, members, {
    latency: LOCAL_LATENCY,
    thinkTimeUs: PROBE_INTERVAL_US,
  });
  const others = simulation.ids.filter((id) => id !== leader);
  const [victim = leader] = others;
  writers.start(simulation.ids);
  simulation.run(1_000_000);
  const faultAtUs = simulation.nowUs;
  if (fault === 'the leader stops') simulation.crash(leader);
  else if (fault === 'one member is slow') slowDown(simulation, victim);
  else simulation.blockOneWay(leader, victim);
  simulation.run(OBSERVATION_WINDOW_US);
  const times = [faultAtUs, ...writers.completedWrites.map(({ completedAtUs }) => completedAtUs), simulation.nowUs];
  const timesAfterFault = times.filter((atUs) => atUs >= faultAtUs).toSorted((a, b) => a - b);
  return timesAfterFault.reduce((longest, atUs, i) => Math.max(longest, atUs - (timesAfterFault[i - 1] ?? atUs)), 0);
}

/** Adds latency to all links to and from the member. */
function slowDown(simulation: Simulation<ProtocolTypes>, victim: number): void {
  const memberZones = simulation.ids.map((id) => (id === victim ? 1 : 0));
  const slowLatency: Latency = { type: 'uniform', minUs: SLOW_LINK_DELAY_US, maxUs: SLOW_LINK_DELAY_US };
  const latencyMatrix = [
    [LOCAL_LATENCY, slowLatency],
    [slowLatency, slowLatency],
  ];
  simulation.setNetworkConditions({
    ...NORMAL_NETWORK,
    latency: { type: 'links', placeOf: memberZones, between: latencyMatrix },
  });
}

function latencyUs({ requestedAtUs, completedAtUs }: CompletedWrite): number {
  return completedAtUs - requestedAtUs;
}

interface ClusterOptions {
  readonly latency: Latency;
  readonly thinkTimeUs?: number;
  readonly meter?: Meter;
  /** The latency of disk operations. Default: the simulator's. */
  readonly diskLatencyUs?: number;
  /** Whether member 1 must lead, so that all protocols write in the same region. */
  readonly firstMemberMustLead?: boolean;
}

/** Starts a cluster and waits until it serves clients. For leaderless protocols, the client uses member 1. */
function startCluster(subject: ComparedProtocol, members: number, options: ClusterOptions) {
  const { latency, thinkTimeUs = 0, meter = new Meter(), diskLatencyUs, firstMemberMustLead = false } = options;
  const diskSpeed =
    diskLatencyUs === undefined ? {} : { diskSpeed: { minLatencyUs: diskLatencyUs, maxLatencyUs: diskLatencyUs } };
  for (let seed = 1; seed <= MAX_SEEDS; seed++) {
    const protocol = meter.wrap(subject.protocol(members));
    const simulation = new Simulation<ProtocolTypes>({ protocol, seed, latency, mayStop: true, ...diskSpeed });
    meter.observeNetwork(simulation);
    const warmUp = new Writers(simulation, subject);
    warmUp.start(simulation.ids);
    simulation.runUntil(() => warmUp.completedWrites.length > 0, WARM_UP_TIMEOUT_US);
    warmUp.stop();
    simulation.run(1_000_000);
    const leader = simulation.status().find((status) => status?.leads === true)?.id ?? 1;
    if (warmUp.completedWrites.length === 0 || (firstMemberMustLead && leader !== 1)) continue;
    return { simulation, writers: new Writers(simulation, subject, thinkTimeUs), leader };
  }
  throw new Error(`${subject.name} with ${members} members served no client in ${MAX_SEEDS} seeds`);
}

function quantile(values: readonly number[], fraction: number): number {
  assert(values.length > 0, 'at least one write has completed');
  return sortedQuantile(
    values.toSorted((a, b) => a - b),
    fraction,
  );
}
