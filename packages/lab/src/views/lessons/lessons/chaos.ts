import { type PictureLesson, type ShownFrames, say } from '../lesson.ts';
import type { Frame, Test } from '../pictures/seeds/recording.ts';
import { type Call, lostWritesAt, statesAt, type Track } from '../pictures/timeline/timeline.ts';

const [B, C, D] = [2, 3, 4] as const;

const QUORUM_BUG = 's1-half-commits';
const DISK_BUG = 'r2-acknowledged-before-durable';
const SEED = 11;

const NO_FAULTS: Test = { title: 'With the bug, no faults', bug: QUORUM_BUG, faults: 'none' };
const PARTITIONS: Test = { title: 'With the bug, and random cuts', bug: QUORUM_BUG, faults: 'cuts' };
const REPAIRED: Test = { title: 'Repaired, with random cuts', bug: null, faults: 'cuts' };
const DISK_BUG_PARTITIONS: Test = { title: 'With the disk bug, and random cuts', bug: DISK_BUG, faults: 'cuts' };
const DISK_BUG_POWER_LOSS: Test = { title: 'With the disk bug, and power failures', bug: DISK_BUG, faults: 'power' };
const FAILING_RUN = { ...PARTITIONS, title: `Seed ${SEED}, with the bug`, seed: SEED };

/** Counts the failing runs of this test. Returns NaN unless all 20 have finished. */
function countFailures({ end }: ShownFrames<Frame>, { title }: Test): number {
  const failed = end.searches.find(({ test }) => test.title === title)?.failedBySeed;
  return failed?.length === 20 ? failed.filter(Boolean).length : Number.NaN;
}

const isSomeButNotAll = (count: number): boolean => count > 0 && count < 20;
const getVerdict = ({ end }: ShownFrames<Frame>, run: number): Track['verdict'] => end.timeline?.tracks[run]?.verdict;
const failsAgain = (seen: ShownFrames<Frame>): boolean => getVerdict(seen, 1)?.hasViolation === true;
const endsAtSameTime = (seen: ShownFrames<Frame>): boolean => getVerdict(seen, 0)?.atMs === getVerdict(seen, 1)?.atMs;

function writesMarkedLost({ timeline }: Frame, run: number): Call[] {
  const track = timeline?.tracks[run];
  return timeline === null || track === undefined ? [] : lostWritesAt(track, timeline.atMs);
}

/** Whether a leader receives and commits a write while it is partitioned off. `calls` restricts which writes count. */
function commitsWhileIsolated({ end }: ShownFrames<Frame>, run: number, calls?: readonly Call[]): boolean {
  const track = end.timeline?.tracks[run];
  if (track === undefined) return false;
  const isIsolatedLeader = (name: string, atMs: number) =>
    statesAt(track, name, atMs).at(-1)?.state === 'leads, cut off';
  return (calls ?? track.calls).some(
    ({ outcome, fromMs, toMs }) =>
      outcome === 'answered' &&
      track.bands.some(({ name }) => isIsolatedLeader(name, fromMs) && isIsolatedLeader(name, toMs)),
  );
}

export const chaos: PictureLesson<'seeds'> = {
  id: 'chaos',
  name: 'Chaos testing',
  technicalTerm: 'fault injection and seeds',
  guidingQuestion: 'How do you find a bug that needs bad luck?',
  source: {
    paper: 'Zhou and others, “FoundationDB: A Distributed Unbundled Transactional Key Value Store” (2021)',
    section: '§4',
    file: 'packages/core/src/verification/simulation/search/run.ts',
  },
  picture: 'seeds',
  view: { link: '#zoo', text: 'Find a bug yourself' },
  steps: [
    {
      name: 'A calm test',
      introCues: [
        { type: 'showSearches', tests: [NO_FAULTS] },
        { type: 'showRuns', runs: [{ ...NO_FAULTS, title: 'The five replicas in run 1', seed: 1 }] },
      ],
      caption: say`This Raft has a bug: a leader reports a write as saved when only two of five have it. A test runs the cluster 20 times, and checks that nothing saved is lost.`,
      question: {
        prompt: 'No replica stops, and the network works. How many runs fail?',
        options: [
          ['None', (seen) => countFailures(seen, NO_FAULTS) === 0],
          [
            'Some',
            (seen) => isSomeButNotAll(countFailures(seen, NO_FAULTS)),
            'Unlucky timing is not enough: the leader must be replaced.',
          ],
          [
            'All',
            (seen) => countFailures(seen, NO_FAULTS) === 20,
            'Every run has the bug, but the other replicas get the write a moment later.',
          ],
        ],
      },
      answerCues: [{ type: 'play' }, { type: 'search' }],
      explanation: say`While nothing breaks, the leader stays and every write reaches all five. A test that injects no faults never runs the code that handles faults.`,
      figures: { 'all five': ({ end }) => [end.timeline?.tracks[0]?.bands.length ?? 0] },
      claims: {
        'one replica leads all the time, and writes are saved': ({ end }) =>
          end.timeline?.tracks.every(
            ({ bands, calls }) => bands.flatMap(({ states }) => states).length === 6 && calls.length > 10,
          ) === true,
      },
    },
    {
      name: 'At random',
      introCues: [{ type: 'showSearches', tests: [NO_FAULTS, PARTITIONS] }],
      caption: say`Now the test cuts the network, at random times and places. This is a chaos test.`,
      question: {
        prompt: 'How many of the 20 runs fail now?',
        options: [
          [
            'None',
            (seen) => countFailures(seen, PARTITIONS) === 0,
            'With so many random cuts, a few come at just the wrong time.',
          ],
          ['Some', (seen) => isSomeButNotAll(countFailures(seen, PARTITIONS))],
          [
            'All',
            (seen) => countFailures(seen, PARTITIONS) === 20,
            'Most cuts miss the leader, or heal before it is replaced.',
          ],
        ],
      },
      answerCues: [
        { type: 'search' },
        { type: 'showRuns', runs: [{ ...FAILING_RUN, title: `Run ${SEED}` }] },
        { type: 'play' },
      ],
      explanation: say`In run 11, the leader ${D} and replica ${C} are cut off from the rest, yet ${D} reports a write as saved. The other three elect ${B}, which has never heard of that write.`,
      figures: {
        'run 11': () => [SEED],
        'other three': ({ end }) => [
          end.timeline?.tracks[0]?.bands.filter(({ states }) => states.at(-1)?.state !== 'cut off').length ?? 0,
        ],
      },
      claims: {
        'run 11 fails': (seen) =>
          seen.end.searches[1]?.failedBySeed[SEED - 1] === true && getVerdict(seen, 0)?.hasViolation === true,
        'a leader that is cut off reports a write as saved': (seen) => commitsWhileIsolated(seen, 0),
        'that write is marked as lost': (seen) => commitsWhileIsolated(seen, 0, writesMarkedLost(seen.end, 0)),
        'in the end C and D are cut off, and B leads': ({ end }) =>
          end.timeline?.tracks[0]?.bands.map(({ states }) => states.at(-1)?.state).join() ===
          'follows,leads,cut off,cut off,follows',
      },
    },
    {
      name: 'The seed',
      introCues: [
        { type: 'showSearches', tests: [] },
        { type: 'showRuns', runs: [FAILING_RUN, { ...FAILING_RUN, title: `Seed ${SEED} once more` }] },
      ],
      caption: say`The test runs in a simulator. All its randomness, each cut and each delay, is computed from one number: the seed, here 11.`,
      question: {
        prompt: 'You run seed 11 twice. What does the second run do?',
        options: [
          [
            'It passes, as most runs do',
            (seen) => !failsAgain(seen),
            'On real machines it might, because their delays and clocks never repeat.',
          ],
          [
            'It fails, at another moment',
            (seen) => failsAgain(seen) && !endsAtSameTime(seen),
            'The clocks are simulated, too, so nothing is left that could differ.',
          ],
          ['It fails at the same moment', (seen) => failsAgain(seen) && endsAtSameTime(seen)],
        ],
      },
      answerCues: [{ type: 'play' }],
      explanation: say`The same code with the same seed gives the same run, message for message. So one number is a whole bug report, and you can replay it in a debugger.`,
      claims: {
        'both runs show the lost write, but not before it is lost': ({ start, end }) =>
          [0, 1].every((run) => writesMarkedLost(start, run).length === 0 && writesMarkedLost(end, run).length > 0),
        'the two runs are the same': ({ end }) => end.hashes.length === 2 && end.hashes[0] === end.hashes[1],
      },
    },
    {
      name: 'The repair',
      introCues: [
        { type: 'showSearches', tests: [] },
        { type: 'showRuns', runs: [FAILING_RUN, { ...REPAIRED, title: `Seed ${SEED}, repaired`, seed: SEED }] },
      ],
      caption: say`In the lower picture, the bug is repaired: a write is saved only when three of five have it. The seed is 11 again.`,
      question: {
        prompt: 'What does the lower run do?',
        options: [
          [
            'It fails at the same moment',
            (seen) => failsAgain(seen) && endsAtSameTime(seen),
            'The seed decides which faults happen, not how the code handles them.',
          ],
          [
            'It fails a little later',
            (seen) => failsAgain(seen) && !endsAtSameTime(seen),
            'Cuts can delay the writes of a correct Raft, but never lose a saved one.',
          ],
          ['It passes', (seen) => !failsAgain(seen)],
        ],
      },
      answerCues: [{ type: 'play' }],
      explanation: say`A leader that is cut off now saves nothing. Changed code can take another path with the same seed, so run all seeds again after a repair.`,
      claims: {
        'no leader that is cut off saves a write': (seen) =>
          commitsWhileIsolated(seen, 0) && !commitsWhileIsolated(seen, 1),
        'the repaired run has cuts, too': ({ end }) =>
          end.timeline?.tracks[1]?.bands.some(({ states }) =>
            states.some(({ state }) => state === 'leads, cut off'),
          ) === true,
        'the repaired run shows no lost write': ({ end }) => writesMarkedLost(end, 1).length === 0,
        'the runs differ': ({ end }) => end.hashes[0] !== end.hashes[1],
      },
    },
    {
      name: 'No proof',
      introCues: [{ type: 'showSearches', tests: [REPAIRED, DISK_BUG_PARTITIONS] }],
      caption: say`The repaired code passes all 20 seeds. Here is another bug: a replica says that it has a write before its disk has it.`,
      question: {
        prompt: 'Do the random cuts find the disk bug?',
        options: [
          [
            'Yes, in some runs',
            (seen) => isSomeButNotAll(countFailures(seen, DISK_BUG_PARTITIONS)),
            'A replica that is cut off keeps its memory, and its disk catches up.',
          ],
          [
            'Yes, in all runs',
            (seen) => countFailures(seen, DISK_BUG_PARTITIONS) === 20,
            'The test sees only lost writes, not the careless code.',
          ],
          ['No', (seen) => countFailures(seen, DISK_BUG_PARTITIONS) === 0],
        ],
      },
      answerCues: [
        { type: 'search' },
        { type: 'showSearches', tests: [REPAIRED, DISK_BUG_PARTITIONS, DISK_BUG_POWER_LOSS] },
        { type: 'search' },
      ],
      explanation: say`This bug shows only when the power fails, as in the third test. A chaos test finds only the bugs that its faults can trigger, so passing is not a proof.`,
      claims: {
        'the repaired code passes all seeds': (seen) => countFailures(seen, REPAIRED) === 0,
        'power failures find the bug': (seen) => isSomeButNotAll(countFailures(seen, DISK_BUG_POWER_LOSS)),
      },
    },
  ],
  glossary: [
    ['break things', 'inject faults'],
    ['guarantee', 'invariant, or safety property'],
    ['repeats a run exactly', 'deterministic simulation'],
    ['before its disk has it', 'acknowledging before fsync'],
    ['saved', 'committed'],
    ['stop', 'crash'],
    ['cut', 'network partition'],
  ],
  takeaways: [
    'Tests without faults miss bugs in failure handling. So break things at random, and check a guarantee in each run.',
    'In a simulator, a seed repeats a run exactly. Always print the seed of a failure.',
    'Runs that pass prove nothing about other runs. Use many seeds, and many kinds of faults.',
  ],
};
