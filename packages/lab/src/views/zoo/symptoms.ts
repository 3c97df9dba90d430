/**
 * Finds the difference between a failing run and the same run without the bug. The two runs often differ early, in
 * events that have nothing to do with the failure. Each bug therefore names the symptom to look for.
 */
import { findFirstDifference, type RunPair, type VisibleEvent } from '../../comparison/difference.ts';
import { listNamedWrites } from '../../comparison/named-writes.ts';
import type { ClientOperation } from '../../run/client-operations.ts';
import { latestAt, type Recording } from '../../run/recording.ts';
import { type ComparisonState, isSameOperation } from './scenes.ts';
import { type RunStep, stepText } from './steps.ts';

/** What the steps of a failing run are about. */
interface Story {
  readonly recording: Recording;
  /** The writes that are lost, missed by a read, or in conflict. */
  readonly writes: readonly string[];
  /** The indexes of the requests whose responses contradict each other. The wrong read is the last. */
  readonly requestIndexes: readonly number[];
  /** The replicas that should not lead, and their term. */
  readonly leaders: readonly number[];
  readonly term: number | undefined;
}

interface SymptomRule {
  /** The run in which the event occurs. */
  readonly run: keyof RunPair<unknown>;
  readonly matches: (event: VisibleEvent, story: Story) => boolean;
}

const SYMPTOMS = {
  'grants a vote': {
    run: 'withoutRule',
    matches: ({ type, receiver = 0, atUs }, story) => type === 'yes' && isStoryLeader(story, receiver, atUs),
  },
  'wins an election': {
    run: 'withoutRule',
    matches: ({ type, member, atUs }, story) => type === 'elected' && isStoryLeader(story, member, atUs),
  },
  'saves the write': {
    run: 'withoutRule',
    matches: ({ type, write = '' }, { writes }) => type === 'saved' && writes.includes(write),
  },
  'accepts the write from an old leader': {
    run: 'withoutRule',
    matches: ({ type, write = '', member, atUs }, { recording, writes }) => {
      const { log = [], term = 0 } = latestAt(recording.members[member] ?? [], atUs) ?? {};
      return type === 'append' && writes.includes(write) && log.some((each) => each.text === write && each.term < term);
    },
  },
  'repeats the write': {
    run: 'withoutRule',
    matches: ({ type, write = '' }, { writes }) => type === 'repeat' && write === writes[0],
  },
  'omits the write': {
    run: 'withRule',
    matches: ({ type, write, member }, { writes, leaders }) =>
      type === 'append' && write === writes.at(-1) && (leaders.length === 0 || leaders.includes(member)),
  },
  'answers the earlier request': {
    run: 'withoutRule',
    matches: ({ requestIndex }, { requestIndexes }) => requestIndex === (requestIndexes[0] ?? -1),
  },
  'answers the last read': {
    run: 'withoutRule',
    matches: ({ requestIndex }, { requestIndexes }) => requestIndex === (requestIndexes.at(-1) ?? -1),
  },
} as const satisfies Readonly<Record<string, SymptomRule>>;

/** What the replicas do, or fail to do, because they break a rule. */
export type Symptom = keyof typeof SYMPTOMS;

/** Whether this replica is one of the story's leaders, or campaigns for the term in which it will be. */
function isStoryLeader({ recording, leaders, term }: Story, member: number, atUs: number): boolean {
  return leaders.includes(member) && latestAt(recording.members[member] ?? [], atUs)?.term === term;
}

/**
 * Finds the first difference that shows the symptom in the story that `steps` tell. There may be none: if the bug has
 * struck before without harm, the run with the rule may never reach the same situation.
 */
export function compareRuns(
  symptom: Symptom,
  recordings: RunPair<Recording>,
  steps: readonly RunStep[],
  requests: readonly ClientOperation[],
): ComparisonState {
  const recording = recordings.withoutRule;
  const { lostWrite = '', operations = [] } = steps.at(-1) ?? {};
  const successor = steps.find((step) => step.successor !== undefined)?.successor;
  const violation = recording.endReason?.violation?.details;
  const story: Story = {
    recording,
    writes: lostWrite === '' ? listNamedWrites(stepText(steps.at(-1))) : [lostWrite],
    requestIndexes: operations.map((operation) => requests.findIndex((each) => isSameOperation(each, operation))),
    leaders: successor === undefined ? (violation?.members ?? []) : [successor.member],
    term: successor?.term ?? violation?.term,
  };
  const { run, matches }: SymptomRule = SYMPTOMS[symptom];
  const difference = findFirstDifference(
    recordings,
    recording.endUs,
    (event, eventRun) => eventRun === run && matches(event, story),
  );
  return { recordings, difference, requests };
}
