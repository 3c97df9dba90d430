/**
 * Validates the predictions of `polder plan` against three real members on loopback. Their links are delayed, so that
 * network latency dominates. The benchmark first measures each link and the disks separately, and builds a plan from
 * the results. It then measures what the plan predicts: the latency of strongly consistent requests, and the staleness
 * of reads.
 */

import { setLinks } from '@polder/test-support/links';
import { startBreakablePolder } from '@polder/test-support/polder-process';
import type { ProcessMember } from '@polder/test-support/process-cluster';
import { waitFor } from '@polder/test-support/waiting';
import { type AccuracyReport, compare, type Measurements } from './accuracy-report.ts';
import { buildPlan } from './build-plan.ts';
import { type Calibration, linkName } from './calibration.ts';
import { callRegisters } from './registers-client.ts';

const DELAYS: readonly (readonly [from: string, to: string, delayMs: number])[] = [
  ['m1', 'm2', 30],
  ['m1', 'm3', 60],
  ['m2', 'm3', 45],
];
/**
 * Sample counts. Each round both calibrates and measures, so that changes in background load affect the two equally.
 * `visibilityProbes` is per pair of members.
 */
const FULL_SAMPLE_COUNTS = { rounds: 8, calibrationSamples: 25, requests: 25, visibilityProbes: 8 };
const QUICK_SAMPLE_COUNTS = { rounds: 3, calibrationSamples: 15, requests: 15, visibilityProbes: 5 };
/** Number of requests before the measurements, because a new process is slower. */
const WARM_UP_REQUESTS = 40;
/** Requests cycle through this many keys, so that no strong read overlaps a write to the same key. */
const KEY_COUNT = 20;

type SampleCounts = typeof FULL_SAMPLE_COUNTS;
type Members = readonly ProcessMember[];

export async function benchPlanAccuracy(progress: (line: string) => void, quick: boolean): Promise<AccuracyReport> {
  const counts = quick ? QUICK_SAMPLE_COUNTS : FULL_SAMPLE_COUNTS;
  progress('starting three members');
  const cluster = await startBreakablePolder();
  const { members } = cluster;
  const calibration: Calibration = {
    linkLatenciesMs: new Map(),
    clientOverheadMs: [],
    weakWriteMs: [],
    eventualWriteMs: [],
  };
  const measurements: Measurements = { strongLatencies: new Map(), visibilityDelays: new Map() };
  try {
    for (const member of members) await waitUntilJoined(member);
    for (const [from, peer, delayMs] of DELAYS) await setLinks(findMember(members, from), 'delay', { peer, delayMs });
    for (const member of members) await sampleLatencies(member, 'write', 'eventual', WARM_UP_REQUESTS, []);
    for (let round = 1; round <= counts.rounds; round++) {
      progress(`calibrating and measuring: round ${round} of ${counts.rounds}`);
      await calibrate(members, calibration, counts);
      await measure(members, measurements, counts);
    }
    const names = members.map(({ name }) => name);
    await cluster.close();
    progress('planning');
    return compare(calibration, measurements, buildPlan(calibration, names));
  } finally {
    await cluster.close();
  }
}

/**
 * Measures the components of request latency by using different consistency levels. A `weak` request costs only the
 * client overhead. An `eventual` write adds a disk write. A `strong` read with only one reachable peer adds the round
 * trip to that peer.
 */
async function calibrate(
  members: Members,
  calibration: Calibration,
  { calibrationSamples }: SampleCounts,
): Promise<void> {
  for (const member of members) {
    await sampleLatencies(member, 'read', 'weak', calibrationSamples, calibration.clientOverheadMs);
    await sampleLatencies(member, 'write', 'weak', calibrationSamples, calibration.weakWriteMs);
    await sampleLatencies(member, 'write', 'eventual', calibrationSamples, calibration.eventualWriteMs);
  }
  for (const [from, to] of DELAYS) {
    const member = findMember(members, from);
    const others = members.map(({ name }) => name).filter((name) => name !== from && name !== to);
    for (const peer of others) await setLinks(member, 'block', { peer });
    await sampleLatencies(
      member,
      'read',
      'strong',
      calibrationSamples,
      getOrCreateList(calibration.linkLatenciesMs, linkName(from, to)),
    );
    for (const peer of others) await setLinks(member, 'delay', { peer, delayMs: configuredDelayMs(from, peer) });
  }
}

function findMember(members: Members, name: string): ProcessMember {
  const member = members.find((each) => each.name === name);
  if (member === undefined) throw new Error(`There is no member ${name}.`);
  return member;
}

/** A new cluster's registers serve strong requests only after all members have contacted each other. */
async function waitUntilJoined(member: ProcessMember): Promise<void> {
  const write = { key: 'start', value: member.name, level: 'strong', timeoutMs: 500 };
  await waitFor(
    `the registers of ${member.name}`,
    async () => (await callRegisters(member, 'write', write)).status === 200,
  );
}

/** Returns the delay that `from` adds to its link with `to`. Each link's delay is configured on one end only. */
function configuredDelayMs(from: string, to: string): number {
  return DELAYS.find(([a, b]) => a === from && b === to)?.[2] ?? 0;
}

async function measure(members: Members, measurements: Measurements, counts: SampleCounts): Promise<void> {
  for (const member of members) {
    for (const operation of ['read', 'write'] as const) {
      await sampleLatencies(
        member,
        operation,
        'strong',
        counts.requests,
        getOrCreateList(measurements.strongLatencies, `${operation} ${member.name}`),
      );
    }
  }
  for (const writer of members) {
    for (const reader of members) {
      if (reader === writer) continue;
      for (let i = 0; i < counts.visibilityProbes; i++) {
        getOrCreateList(measurements.visibilityDelays, `${writer.name} ${reader.name}`).push(
          await measureVisibilityMs(writer, reader),
        );
      }
    }
  }
}

async function sampleLatencies(
  member: ProcessMember,
  operation: 'read' | 'write',
  level: string,
  count: number,
  samplesMs: number[],
): Promise<void> {
  for (let i = 0; i < count; i++) {
    const key = `${level} ${i % KEY_COUNT}`;
    const { status, ms } = await callRegisters(member, operation, {
      key,
      level,
      ...(operation === 'write' ? { value: key } : {}),
    });
    if (status !== 200) throw new Error(`${member.name} did not answer a ${level} ${operation}`);
    samplesMs.push(ms);
  }
}

let probeCount = 0;

/** Returns the time from the writer's acknowledgement of a write until the reader sees that write. */
async function measureVisibilityMs(writer: ProcessMember, reader: ProcessMember): Promise<number> {
  const [key, value] = [`sighting ${writer.name} ${reader.name}`, String(++probeCount)];
  await callRegisters(writer, 'write', { key, value, level: 'eventual' });
  const acknowledgedMs = performance.now();
  for (;;) {
    const requestedMs = performance.now();
    const { body, ms } = await callRegisters(reader, 'read', { key, level: 'eventual' });
    // The member read the value about halfway between the request and the response.
    if (body['value'] === value) return requestedMs + ms / 2 - acknowledgedMs;
  }
}

function getOrCreateList(lists: Map<string, number[]>, name: string): number[] {
  const list = lists.get(name) ?? [];
  lists.set(name, list);
  return list;
}
