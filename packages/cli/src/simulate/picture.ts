/** Draws a run: the operations of the clients, and the faults. */
import { checkLinearizable, type HistoryEvent } from '@polder/core/checkers';
import { type DrawnOperation, drawText, type HistoryDrawing } from '@polder/core/checkers/internal';
import { formatStory, type RunReport, type StoryStep, type TracedFrame } from '@polder/core/simulation';
import { hasProgramActions } from '@polder/core/simulation/internal';
import { computeFaultSpans } from './fault-spans.ts';

const MAX_FRAMES_SHOWN = 20;
const WIDTH_COLUMNS = 120;
const REGISTER_OPERATIONS: readonly string[] = ['read', 'write', 'cas'];

export interface DrawableRun extends Pick<RunReport, 'history' | 'faultTimes' | 'violation'> {
  readonly members?: number;
  /** The maximum number of events to show from `story`. `formatStory` supplies the default. */
  readonly maxMoments?: number;
  /** The events that led to the violation, in order. Without them, only the clients' history is drawn. */
  readonly story?: readonly StoryStep[];
}

/** Formats the events that led to the violation, and draws the clients' history. */
export function drawRun(report: DrawableRun): string {
  const { story = [], members = 1, maxMoments } = report;
  const history = toHistoryDrawing(report);
  const drawing = drawText({ ...history, widthColumns: WIDTH_COLUMNS }).trimEnd();
  if (story.length === 0) return drawing;
  const storyText = formatStory(story, {
    members,
    widthColumns: WIDTH_COLUMNS,
    ...(maxMoments === undefined ? {} : { maxMoments }),
  });
  const historySection = history.operations.length === 0 ? [] : ['', 'What the clients saw:', '', drawing];
  return ['What happened, as far as the violation depends on it:', '', storyText, ...historySection].join('\n');
}

/**
 * Lists the network frames that a trace drops or delays. Returns [] for simulated programs, because `story` already
 * includes those frames.
 */
export function formatFrames(frames: readonly TracedFrame[], story: readonly StoryStep[] = []): string[] {
  if (hasProgramActions(story)) return [];
  const lines = frames.slice(0, MAX_FRAMES_SHOWN).map(({ from, to, kind, sinceUs = 0, nth, delaysUs }) => {
    const arrivals = delaysUs.map((delayUs) => `${delayUs / 1_000} ms`).join(' and ');
    const outcome = delaysUs.length === 0 ? 'is lost' : `arrives after ${arrivals}`;
    const since = sinceUs === 0 ? '' : ` after ${sinceUs / 1_000} ms`;
    return `${kind} number ${nth + 1}${since} from member ${from} to ${to} ${outcome}`;
  });
  const omittedCount = frames.length - lines.length;
  return omittedCount > 0 ? [...lines, `and ${omittedCount} more frames`] : lines;
}

function toHistoryDrawing(report: DrawableRun): HistoryDrawing {
  const { history, faultTimes, story = [] } = report;
  const operations = selectRelevantOperations(pairOperations(history), history, story);
  const violation = findViolation(report, operations);
  const timesUs = history.map(({ time }) => time);
  return { operations, violation, timesUs, faults: computeFaultSpans(faultTimes) };
}

/** Keeps only the operations that appear in `story`, and annotates each with the member that it was sent to. */
function selectRelevantOperations(
  operations: readonly DrawnOperation[],
  history: readonly HistoryEvent[],
  story: readonly StoryStep[],
): readonly DrawnOperation[] {
  if (story.length === 0) return operations;
  const targetMembers = new Map<string, number>();
  for (const { atUs, member, event } of story)
    if (event.type === 'asked') targetMembers.set(`${event.client} ${atUs}`, member);
  return operations.flatMap((operation) => {
    const member = targetMembers.get(`${operation.process} ${history[operation.invokedAt]?.time}`);
    return member === undefined ? [] : [{ ...operation, member }];
  });
}

/** Finds the operation that violates linearizability. Other kinds of violation have no such operation. */
function findViolation(
  { history, violation }: DrawableRun,
  operations: readonly DrawnOperation[],
): HistoryDrawing['violation'] {
  const isCheckable =
    violation?.rule === 'Linearizability' && history.every(({ f }) => REGISTER_OPERATIONS.includes(f));
  if (!isCheckable) return undefined;
  const offendingOperation = checkLinearizable(history).violation?.operation;
  const operation = operations.find(({ invokedAt }) => invokedAt === offendingOperation?.invokedAt);
  return operation === undefined ? undefined : { operation, sentence: violation.sentence };
}

/** Pairs each invocation with its completion. Accepts any operation name, because scenarios may define their own. */
function pairOperations(history: readonly HistoryEvent[]): DrawnOperation[] {
  const operations: DrawnOperation[] = [];
  const pendingByProcess = new Map<number, number>();
  for (const [position, { process, type, f, key, value }] of history.entries()) {
    if (type === 'invoke') {
      pendingByProcess.set(process, operations.length);
      const times = { invokedAt: position, completedAt: Number.POSITIVE_INFINITY };
      operations.push({ f, key, process, outcome: 'info', value, ...times });
      continue;
    }
    const operationIndex = pendingByProcess.get(process);
    const invocation = operationIndex === undefined ? undefined : operations[operationIndex];
    if (operationIndex === undefined || invocation === undefined) continue;
    pendingByProcess.delete(process);
    const completedAt = type === 'info' ? Number.POSITIVE_INFINITY : position;
    // A read's value is in its response; a write's value is in its request.
    operations[operationIndex] = {
      ...invocation,
      outcome: type,
      value: type === 'ok' ? value : invocation.value,
      completedAt,
    };
  }
  return operations;
}
