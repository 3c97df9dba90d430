/**
 * Checks the predictions of a plan with three real members on loopback. Their links are delayed, so that the network takes most of
 * the time. The benchmark measures each link and each disk alone and makes a plan from that. Then it measures what the plan predicts:
 * the latency of strong requests, and how old reads are.
 */

import { setLinks } from '@polder/test-support/links';
import { startBreakablePolder } from '@polder/test-support/polder-process';
import type { ProcessMember } from '@polder/test-support/process-cluster';
import { waitFor } from '@polder/test-support/waiting';
import { type AgreementReport, compare, type Measured } from './agreement-report.ts';
import { planOf } from './planned.ts';
import { askRegisters } from './registers-client.ts';
import { type Calibration, linkName } from './ways.ts';

const DELAYS: readonly (readonly [from: string, to: string, delayMs: number])[] = [
  ['m1', 'm2', 30],
  ['m1', 'm3', 60],
  ['m2', 'm3', 45],
];
/** In each round, both kinds of measurements are taken, so that changes of the machine's load affect both. */
const FULL = { rounds: 8, samples: 25, requests: 25, sightings: 8 };
const QUICK = { rounds: 3, samples: 15, requests: 15, sightings: 5 };
/** Number of requests before the measurements, because a new process is slower. */
const WARM_UP = 40;
/** Number of keys. Requests use them in turn, so that no strong read meets a write in progress. */
const KEYS = 20;

type Sizes = typeof FULL;
type Members = readonly ProcessMember[];

export async function benchAgreement(progress: (line: string) => void, quick: boolean): Promise<AgreementReport> {
  const sizes = quick ? QUICK : FULL;
  progress('starting three members');
  const cluster = await startBreakablePolder();
  const { members } = cluster;
  const ways: Calibration = { links: new Map(), client: [], weakWrites: [], eventualWrites: [] };
  const found: Measured = { strong: new Map(), sightings: new Map() };
  try {
    for (const member of members) await waitUntilJoined(member);
    for (const [from, peer, delayMs] of DELAYS) await setLinks(named(members, from), 'delay', { peer, delayMs });
    for (const member of members) await ask(member, 'write', 'eventual', WARM_UP, []);
    for (let round = 1; round <= sizes.rounds; round++) {
      progress(`measuring each way by itself, then what is planned: ${round} of ${sizes.rounds}`);
      await calibrate(members, ways, sizes);
      await measure(members, found, sizes);
    }
    const names = members.map(({ name }) => name);
    await cluster.close();
    progress('planning');
    return compare(ways, found, planOf(ways, names));
  } finally {
    await cluster.close();
  }
}

/**
 * Measures the parts of a request. A weak request takes only the client's time. An eventual write adds a write to the disk, and a
 * strong read that two members answer adds a round trip.
 */
async function calibrate(members: Members, ways: Calibration, { samples }: Sizes): Promise<void> {
  for (const member of members) {
    await ask(member, 'read', 'weak', samples, ways.client);
    await ask(member, 'write', 'weak', samples, ways.weakWrites);
    await ask(member, 'write', 'eventual', samples, ways.eventualWrites);
  }
  for (const [from, to] of DELAYS) {
    const member = named(members, from);
    const others = members.map(({ name }) => name).filter((name) => name !== from && name !== to);
    for (const peer of others) await setLinks(member, 'block', { peer });
    await ask(member, 'read', 'strong', samples, listOf(ways.links, linkName(from, to)));
    for (const peer of others) await setLinks(member, 'delay', { peer, delayMs: delayAt(from, peer) });
  }
}

function named(members: Members, name: string): ProcessMember {
  const member = members.find((each) => each.name === name);
  if (member === undefined) throw new Error(`There is no member ${name}.`);
  return member;
}

/** The registers of a new cluster serve strong requests only when all members have met. */
async function waitUntilJoined(member: ProcessMember): Promise<void> {
  const write = { key: 'start', value: member.name, level: 'strong', timeoutMs: 500 };
  await waitFor(
    `the registers of ${member.name}`,
    async () => (await askRegisters(member, 'write', write)).status === 200,
  );
}

/** The delay of a link is set at one of its members only. */
function delayAt(from: string, to: string): number {
  return DELAYS.find(([a, b]) => a === from && b === to)?.[2] ?? 0;
}

async function measure(members: Members, found: Measured, sizes: Sizes): Promise<void> {
  for (const member of members) {
    for (const what of ['read', 'write'] as const) {
      await ask(member, what, 'strong', sizes.requests, listOf(found.strong, `${what} ${member.name}`));
    }
  }
  for (const writer of members) {
    for (const reader of members) {
      if (reader === writer) continue;
      for (let i = 0; i < sizes.sightings; i++) {
        listOf(found.sightings, `${writer.name} ${reader.name}`).push(await sightingMs(writer, reader));
      }
    }
  }
}

async function ask(
  member: ProcessMember,
  what: 'read' | 'write',
  level: string,
  count: number,
  samplesMs: number[],
): Promise<void> {
  for (let i = 0; i < count; i++) {
    const key = `${level} ${i % KEYS}`;
    const { status, ms } = await askRegisters(member, what, {
      key,
      level,
      ...(what === 'write' ? { value: key } : {}),
    });
    if (status !== 200) throw new Error(`${member.name} did not answer a ${level} ${what}`);
    samplesMs.push(ms);
  }
}

let sightings = 0;

/** Returns how long after its acknowledgement by one member a write is visible at another. */
async function sightingMs(writer: ProcessMember, reader: ProcessMember): Promise<number> {
  const [key, value] = [`sighting ${writer.name} ${reader.name}`, String(++sightings)];
  await askRegisters(writer, 'write', { key, value, level: 'eventual' });
  const acknowledgedMs = performance.now();
  for (;;) {
    const askedMs = performance.now();
    const { body, ms } = await askRegisters(reader, 'read', { key, level: 'eventual' });
    // The member read the value about halfway between the request and the answer.
    if (body['value'] === value) return askedMs + ms / 2 - acknowledgedMs;
  }
}

function listOf(lists: Map<string, number[]>, name: string): number[] {
  const list = lists.get(name) ?? [];
  lists.set(name, list);
  return list;
}
