/**
 * Records the frames of a lesson's animation (its "picture"). The animation shows simulator tests of Polder's Raft,
 * seed by seed, with and without an injected bug.
 */
import { BUGS, createEmptyBugHooks } from '@polder/core/protocols/internal';
import {
  type RaftSimulationOptions,
  type RaftTypes,
  Run,
  type RunReport,
  raft,
  scenario,
} from '@polder/core/simulation';
import { LATENCY, TIMING } from '../../../../engine/engine.ts';
import { readStoreLog } from '../../../../engine/replica-log.ts';
import { memberName } from '../../../../run/scene.ts';
import { FAULT_MIXES } from '../../../zoo/scenarios/faults.ts';
import { SLOW_DISKS, WRITE_ONLY_WORKLOAD } from '../../../zoo/scenarios/store.ts';
import { type Call, framesUntil, type State, type StateBand, type Timeline, type Track } from '../timeline/timeline.ts';

export interface Test {
  readonly title: string;
  /** The bug's ID in the zoo (the catalogue of injected bugs), or null for the correct code. */
  readonly bug: string | null;
  /** The faults to inject: network partitions (`cuts`) or power losses (`power`). */
  readonly faults: 'none' | 'cuts' | 'power';
}

/** One instruction in a lesson's script for this picture. A search runs one test with many seeds. */
export type Part =
  /** Resets the picture to these searches. The last one has not started yet. */
  | { readonly type: 'showSearches'; readonly tests: readonly Test[] }
  /** Runs the seeds of the last search. */
  | { readonly type: 'search' }
  /** Shows these runs below the searches, from their start. */
  | { readonly type: 'showRuns'; readonly runs: readonly (Test & { readonly seed: number })[] }
  | { readonly type: 'play' };

export interface Search {
  readonly test: Test;
  readonly seedCount: number;
  /** For each completed run, whether it violated a guarantee. Index 0 is seed 1. */
  readonly failedBySeed: readonly boolean[];
}

export interface Frame {
  readonly searches: readonly Search[];
  readonly timeline: Timeline | null;
  /** The hash of each run. */
  readonly hashes: readonly string[];
}

const SEED_COUNT = 20;
const CLIENTS = 2;
const DURATION_MS = 4_000;
const EMPTY_FRAME: Frame = { searches: [], timeline: null, hashes: [] };

export function recordFrames(pastParts: readonly Part[], nextParts: readonly Part[]): Frame[] {
  // Replaying instructions is slow. Start at the last `showSearches`, which resets the picture anyway.
  const startIndex =
    nextParts[0]?.type === 'showSearches'
      ? pastParts.length
      : pastParts.findLastIndex(({ type }) => type === 'showSearches');
  let frame = pastParts
    .slice(startIndex)
    .reduce((previousFrame, part) => applyPart(previousFrame, part).at(-1) ?? previousFrame, EMPTY_FRAME);
  if (nextParts.length === 0) return [frame];
  return nextParts.flatMap((part) => {
    const frames = applyPart(frame, part);
    frame = frames.at(-1) ?? frame;
    return frames;
  });
}

function applyPart(frame: Frame, part: Part): Frame[] {
  const { searches, timeline } = frame;
  switch (part.type) {
    case 'showSearches': {
      const initialFailures = (test: Test): readonly boolean[] =>
        test === part.tests.at(-1) ? [] : findFailures(test);
      return [
        {
          ...EMPTY_FRAME,
          searches: part.tests.map((test) => ({ test, seedCount: SEED_COUNT, failedBySeed: initialFailures(test) })),
        },
      ];
    }
    case 'search': {
      const lastSearch = searches.at(-1);
      if (lastSearch === undefined) return [frame];
      return findFailures(lastSearch.test).flatMap((_, i, failedBySeed) => {
        const nextFrame = {
          ...frame,
          searches: searches.with(-1, { ...lastSearch, failedBySeed: failedBySeed.slice(0, i + 1) }),
        };
        return [nextFrame, nextFrame];
      });
    }
    case 'showRuns': {
      const runs = part.runs.map((run) => traceSeed(run, run.seed));
      const tracks = runs.map(({ track }) => track);
      return [{ searches, timeline: { tracks, untilMs: DURATION_MS, atMs: 0 }, hashes: runs.map(({ hash }) => hash) }];
    }
    case 'play': {
      if (timeline === null) return [frame];
      const endMs = Math.max(...timeline.tracks.map(({ verdict }) => verdict?.atMs ?? 0));
      return framesUntil(timeline, endMs).map((each) => ({ ...frame, timeline: each }));
    }
  }
}

const failureCache = new Map<string, readonly boolean[]>();

function findFailures(test: Test): readonly boolean[] {
  const cacheKey = `${test.bug} ${test.faults}`;
  const failedBySeed =
    failureCache.get(cacheKey) ?? Array.from({ length: SEED_COUNT }, (_, i) => runSeed(test, i + 1).violation !== null);
  failureCache.set(cacheKey, failedBySeed);
  return failedBySeed;
}

type BugHooks = NonNullable<RaftSimulationOptions['bugHooks']>;

/** Runs a seed until the end of the timeline, or until a leader lacks a committed entry. */
function runSeed({ bug, faults }: Test, seed: number, onStep?: (run: Run<RaftTypes>) => void): Run<RaftTypes> {
  const caughtBy = BUGS.find(({ id }) => id === bug)?.caughtBy;
  const injectedBug = caughtBy !== undefined && 'raft' in caughtBy ? caughtBy.raft : undefined;
  if (bug !== null && injectedBug === undefined) throw new Error(`The zoo has no bug "${bug}" for Raft.`);
  const bugHooks: BugHooks = { ...createEmptyBugHooks(), ...injectedBug };
  const { spec } = scenario<RaftTypes>({
    name: 'lesson',
    replicas: () => raft(5, { timing: TIMING, bugHooks }),
    mayStop: true,
    clients: CLIENTS,
    latency: LATENCY,
    diskSpeed: SLOW_DISKS,
    timeScaleUs: TIMING.electionTimeoutUs * 4,
    thinkUs: TIMING.electionTimeoutUs * 2,
    faultPhaseUs: DURATION_MS * 1_000,
  })
    .workload(WRITE_ONLY_WORKLOAD)
    .faults(...(faults === 'none' ? [] : FAULT_MIXES[faults]))
    .always(raft.leaderCompleteness);
  const run = new Run(spec, seed);
  for (let isRunning = true; isRunning && run.simulation.nowUs < DURATION_MS * 1_000; onStep?.(run))
    isRunning = run.step();
  return run;
}

function traceSeed(test: Test, seed: number): { readonly track: Track; readonly hash: string } {
  const states = new Map<number, StateBand['states'][number][]>();
  /** The log index that each write had last. */
  const indexes = new Map<string, number>();
  const onStep = (currentRun: Run<RaftTypes>): void => {
    for (const id of currentRun.simulation.ids) {
      const memberStates = states.get(id) ?? [];
      const state = memberState(currentRun, id);
      if (memberStates.at(-1)?.state !== state)
        memberStates.push({ fromMs: currentRun.simulation.nowUs / 1_000, state });
      states.set(id, memberStates);
      const { process } = currentRun.simulation.member(id);
      for (const { text, index } of process === null ? [] : readStoreLog(process).entries) indexes.set(text, index);
    }
  };
  const run = runSeed(test, seed, onStep);
  const { violation } = run;
  const atMs = violation === null ? DURATION_MS : violation.atUs / 1_000;
  const text =
    violation === null
      ? '✓ Nothing saved is lost.'
      : `✕ ${(atMs / 1_000).toFixed(3)} s: a new leader lacks what was saved.`;
  const bands = [...states].map(([id, memberStates]) => ({ name: memberName(id), states: memberStates }));
  const verdict = { atMs, text, hasViolation: violation !== null };
  const { hash, history } = run.report();
  const getTerm = (id: number): number => run.simulation.member(id).status()?.term ?? 0;
  const leaders = run.simulation.ids.filter((id) => run.simulation.member(id).status()?.leads === true);
  const [newLeader = 0] = leaders.sort((a, b) => getTerm(b) - getTerm(a));
  const isLost = (value: unknown): boolean => {
    if (violation === null) return false;
    const { snapshotIndex, entries } = readStoreLog(run.simulation.member(newLeader).process as object);
    const write = `x=${String(value)}`;
    return (indexes.get(write) ?? Infinity) > snapshotIndex && !entries.some((entry) => entry.text === write);
  };
  const rowGroups = [{ name: 'writes', rowCount: CLIENTS }];
  const counters = [
    { kind: 'call', outcome: 'answered', text: 'writes saved', singularText: 'write saved' },
    { kind: 'call', outcome: 'failed', text: 'not confirmed' },
  ] as const;
  return {
    track: { title: test.title, bands, rowGroups, calls: extractWrites(history, isLost), counters, verdict },
    hash,
  };
}

function extractWrites(history: RunReport['history'], isLost: (value: unknown) => boolean): Call[] {
  const calls: Call[] = [];
  for (const { type, index, process, time, value } of history) {
    if (type !== 'invoke') continue;
    const completion = history.find((each) => each.index > index && each.process === process);
    const [fromMs, toMs] = [time / 1_000, (completion?.time ?? Infinity) / 1_000];
    const row = calls.some((call) => call.row === 0 && call.toMs > fromMs) ? 1 : 0;
    const isSaved = completion?.type === 'ok';
    const outcome = isSaved ? 'answered' : 'failed';
    calls.push({ row, kind: 'call', fromMs, toMs, outcome, isLost: isSaved && isLost(value) });
  }
  return calls;
}

function memberState({ simulation, faultTimes }: Run<RaftTypes>, id: number): State {
  const member = simulation.member(id);
  if (!member.alive) return 'down';
  const lastNetworkFault = faultTimes.findLast(
    ({ fault }) => fault.type === 'heal' || fault.type === 'partition',
  )?.fault;
  const isCutOff =
    lastNetworkFault?.type === 'partition' &&
    lastNetworkFault.links.filter(([from]) => from === id).length * 2 > simulation.ids.length;
  if (member.status()?.leads === true) return isCutOff ? 'leads, cut off' : 'leads';
  return isCutOff ? 'cut off' : 'follows';
}
