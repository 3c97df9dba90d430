import type { Level } from '@polder/core/registers';
import { type PictureLesson, type ShownFrames, say } from '../lesson.ts';
import type { Frame, Instruction } from '../pictures/registers/recording.ts';

const [A, B, C, D, E] = [1, 2, 3, 4, 5] as const;

/** Long enough for all messages in flight to arrive. */
const SETTLE_US = 200_000;

const cut: Instruction = { type: 'cut', left: 2, afterUs: SETTLE_US };
const heal: Instruction = { type: 'cut', left: 0, afterUs: SETTLE_US };
const write = (member: number, level: Level): Extract<Instruction, { type: 'write' }> => {
  return { type: 'write', member, level, afterUs: SETTLE_US };
};
const read = (member: number, level: Level, ...others: readonly Level[]): Instruction => {
  return { type: 'read', member, level, levels: [...others, level] };
};

/** The value at each replica, concatenated. `snapshot` is the frame's snapshot of the replicas. */
const storedValues = ({ snapshot }: Frame): string => snapshot.versions.map(({ value }) => value).join('');

/** The value that a read returns, or null if it is rejected. */
const readValue = ({ snapshot }: Frame, member: number, level: Level): string | null =>
  snapshot.readResults[level][member - 1]?.value ?? null;
/** How long a read takes, in whole milliseconds, as in the picture. */
const latencyMs = ({ snapshot }: Frame, member: number, level: Level): number =>
  Math.round((snapshot.readResults[level][member - 1]?.latencyUs ?? 0) / 1_000);

/** Returns the result of this step's read. */
function readResult({ end }: ShownFrames<Frame>): string | null {
  return end.read === null ? '' : readValue(end, end.read.member, end.read.level);
}

export const levels: PictureLesson<'registers'> = {
  id: 'levels',
  name: 'Consistency levels',
  technicalTerm: 'eventual, causal, strong',
  guidingQuestion: 'How old may an answer be?',
  source: {
    paper: 'Terry and others, “Session Guarantees for Weakly Consistent Replicated Data” (1994)',
    section: '§3.1',
    file: 'packages/core/src/registers/coordinator.ts',
  },
  picture: 'registers',
  view: { link: '#levels', text: 'Try all levels yourself' },
  steps: [
    {
      name: 'At once',
      introCues: [cut, write(D, 'strong')],
      caption: say`Five replicas keep a copy of x. The network is cut, so x = 2 has reached only ${C}, ${D} and ${E}.`,
      question: {
        prompt: 'A client reads x at A, and wants an answer at once. What does it get?',
        options: [
          ['1, the old value', (frames) => readResult(frames) === '1'],
          [
            '2, the new value',
            (frames) => readResult(frames) === '2',
            'No message crosses the cut, so A has never heard of the 2.',
          ],
          [
            'No answer',
            (frames) => readResult(frames) === null,
            'This read needs nobody else, so the cut does not stop it.',
          ],
        ],
      },
      answerCues: [read(A, 'eventual')],
      explanation: say`${A} says what it has, and cannot know that there is something newer. This level is called eventual, because the new value arrives eventually.`,
      claims: {
        'C, D and E have x = 2': ({ start }) => storedValues(start) === '11222',
        'A answers at once': ({ end }) => latencyMs(end, A, 'eventual') === 0,
      },
    },
    {
      name: 'Ask the others',
      introCues: [],
      caption: say`The client can also ask for a strong read. Then ${A} first asks a majority, three of the five, for the newest value.`,
      question: {
        prompt: 'What does a strong read at A get?',
        options: [
          [
            '1, the old value',
            (frames) => readResult(frames) === '1',
            'A will not give its own value until a majority has confirmed that none is newer.',
          ],
          [
            '2, the new value',
            (frames) => readResult(frames) === '2',
            'All three copies of the 2 are on the other side of the cut.',
          ],
          ['No answer', (frames) => readResult(frames) === null],
        ],
      },
      answerCues: [read(A, 'strong', 'eventual')],
      explanation: say`${A} reaches only ${B}, and two of five is not a majority. A strong read gets no answer rather than an old one.`,
      figures: { 'two of five': ({ end }) => [end.snapshot.leftSideSize, end.snapshot.versions.length] },
      claims: {
        'strong reads at A and B are refused': ({ end }) =>
          readValue(end, A, 'strong') === null && readValue(end, B, 'strong') === null,
        'strong reads at C get 2': ({ end }) => readValue(end, C, 'strong') === '2',
      },
    },
    {
      name: 'Your own write',
      introCues: [heal, { ...write(D, 'eventual'), pauseAfter: 1 }],
      caption: say`The network works again. A client has just written x = 3 at ${D}, and the others do not have it yet.`,
      question: {
        prompt: 'The same client reads at A, at the causal level. What does it get?',
        options: [
          [
            '2, because A has nothing newer',
            (frames) => readResult(frames) === '2',
            'An eventual read gets 2, but this client has told A that it wrote 3.',
          ],
          ['3, after a short wait', (frames) => readResult(frames) === '3' && latencyMs(frames.end, A, 'causal') > 0],
          [
            'No answer',
            (frames) => readResult(frames) === null,
            'The network works, so the 3 is already on its way to A.',
          ],
        ],
      },
      answerCues: [read(A, 'causal', 'eventual')],
      explanation: say`A causal read always sees what you have written or read before. The client says what it knows, and ${A} waits until it knows that, too.`,
      claims: {
        'only D has x = 3': ({ start }) => storedValues(start) === '22232',
        'an eventual read gets 2': ({ end }) => readValue(end, A, 'eventual') === '2',
      },
    },
    {
      name: 'The price',
      introCues: [{ type: 'continue' }],
      caption: say`Now all replicas have x = 3, so all levels give the same answer.`,
      question: {
        prompt: 'Which read takes longest?',
        options: [
          [
            'Eventual',
            ({ end }) => slowestLevel(end) === 'eventual',
            'An eventual read never waits for another replica.',
          ],
          [
            'Causal',
            ({ end }) => slowestLevel(end) === 'causal',
            'A causal read waits only if A lacks something that the client knows.',
          ],
          ['Strong', ({ end }) => slowestLevel(end) === 'strong'],
        ],
      },
      answerCues: [read(A, 'strong', 'eventual', 'causal')],
      explanation: say`A strong read asks a majority each time, even if nothing has changed. The other levels find all they need at ${A}.`,
      claims: {
        'all have x = 3': ({ start }) => storedValues(start) === '33333',
        'the others are answered at once': ({ end }) =>
          latencyMs(end, A, 'eventual') === 0 && latencyMs(end, A, 'causal') === 0,
      },
    },
    {
      name: 'Weaker writes',
      introCues: [cut, write(A, 'eventual')],
      caption: say`The network is cut once more. ${A} accepts x = 4 at the eventual level, which needs no majority.`,
      question: {
        prompt: 'What does a strong read at D get?',
        options: [
          ['3', (frames) => readResult(frames) === '3'],
          [
            '4, the newest value',
            (frames) => readResult(frames) === '4',
            'The 4 is only on A and B, and a majority need not include either.',
          ],
          ['No answer', (frames) => readResult(frames) === null, 'D reaches C and E, and three are a majority.'],
        ],
      },
      answerCues: [read(D, 'strong', 'eventual')],
      explanation: say`A strong read is sure to see a write only if that write was strong too, so that both involve a majority. ${D} hears of x = 4 when the network works again.`,
      claims: {
        'only A and B have x = 4': ({ start }) => storedValues(start) === '44333',
      },
    },
  ],
  glossary: [
    ['level', 'consistency model'],
    ['strong', 'linearizable'],
    ['old value', 'stale read'],
    ['sees what you have written or read', 'read your writes, and monotonic reads'],
    ['says what it knows', 'sends a session token'],
    ['no answer', 'unavailable'],
    ['majority', 'quorum'],
    ['cut', 'network partition'],
  ],
  takeaways: [
    'Eventual: an answer at once, which may be old.',
    'Causal: never older than what you have seen yourself.',
    'Strong: the newest strong write, or no answer. It needs a majority, and takes longer.',
    'There is also weak, which is like eventual, but a write can be lost if its replica crashes.',
  ],
};

function slowestLevel(frame: Frame): Level {
  return frame.levels.reduce((max, level) => (latencyMs(frame, A, level) > latencyMs(frame, A, max) ? level : max));
}
