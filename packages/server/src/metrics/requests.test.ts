import { describe, expect, it } from 'vitest';
import { LogProgress } from './progress.ts';
import { RequestMetrics } from './requests.ts';
import type { SlowRequest } from './slow-log.ts';

type LogLine = SlowRequest & { readonly suppressed?: number };

const CONFIGURATION = {
  members: [1, 2, 3].map((id) => ({
    id,
    directory: id,
    context: new Uint8Array(0),
    votes: true,
    voted: false,
    leaves: false,
  })),
  joint: false,
  nextMember: 4,
};

/** Creates a member's request metrics, with a manually advanced clock. */
function createMember(slowRequestMs = 500) {
  const clock = { us: 1_000_000 };
  const nowUs = (): number => clock.us;
  const lines: LogLine[] = [];
  const progress = new LogProgress({ member: 1, nowUs, configuration: () => CONFIGURATION });
  const requests = new RequestMetrics({
    member: 'm1',
    progress,
    nowUs,
    wallMs: () => 0,
    status: () => ({ term: 7, role: 'leader' }),
    logger: { warn: (line: unknown) => void lines.push(line as LogLine) } as never,
    slowRequestMs,
  });
  const advanceMs = (ms: number): void => void (clock.us += ms * 1_000);
  return { progress, requests, lines, advanceMs };
}

const flushMicrotasks = (): Promise<void> => Promise.resolve();
const appendResponse = (matchIndex: number) => ({ type: 'appended', term: 7, round: 1, matchIndex }) as const;

describe('the log of slow requests', () => {
  it('breaks a proposal’s total latency down by phase', async () => {
    const { progress, requests, lines, advanceMs } = createMember();
    requests.onStarted(1, 'proposal');
    advanceMs(10);
    progress.onProposed(1);
    progress.onAppended(42);
    progress.onWriting();
    advanceMs(30);
    progress.onMessage(2, appendResponse(42));
    advanceMs(500);
    progress.onDurable();
    advanceMs(1);
    progress.onCommitted(42);
    advanceMs(4);
    requests.onCompleted(1, 42);
    advanceMs(2);
    await flushMicrotasks();
    expect(lines).toEqual([
      {
        kind: 'proposal',
        outcome: 'done',
        totalMs: 547,
        partsMs: { proposed: 10, replicated: 30, durable: 500, committed: 1, applied: 4, answered: 2 },
        index: 42,
        term: 7,
        role: 'leader',
        appliedIndex: 0,
        committedIndex: 42,
        durableIndex: 42,
      },
    ]);
  });

  it('omits requests below the threshold, and all requests if there is no threshold', async () => {
    const { requests, lines, advanceMs } = createMember();
    requests.onStarted(1, 'proposal');
    advanceMs(499);
    requests.onCompleted(1, 1);
    const withoutThreshold = createMember(Number.POSITIVE_INFINITY);
    withoutThreshold.requests.onStarted(1, 'proposal');
    withoutThreshold.advanceMs(60_000);
    withoutThreshold.requests.onCompleted(1, 1);
    await flushMicrotasks();
    expect(lines.concat(withoutThreshold.lines)).toEqual([]);
  });

  it('logs requests that got no response, with the member’s progress', async () => {
    const { progress, requests, lines, advanceMs } = createMember();
    requests.onStarted(1, 'proposal');
    progress.onProposed(1);
    progress.onAppended(9);
    advanceMs(5_000);
    requests.onFailed(1, 'Timeout');
    await flushMicrotasks();
    expect(lines[0]).toMatchObject({ outcome: 'Timeout', totalMs: 5_000, durableIndex: 0, committedIndex: 0 });
    requests.onCompleted(1, 9);
    expect(requests.failedCounts.proposal).toBe(1);
    expect(requests.inFlightCounts.proposal).toBe(0);
    expect(requests.durationSeconds.proposal.count).toBe(1);
  });

  it('writes at most ten lines per second, and counts the suppressed lines', async () => {
    const { requests, lines, advanceMs } = createMember();
    const runSlowReads = async (firstId: number, count: number): Promise<void> => {
      for (let id = firstId; id < firstId + count; id++) requests.onStarted(id, 'read');
      advanceMs(600);
      for (let id = firstId; id < firstId + count; id++) requests.onCompleted(id, 1);
      await flushMicrotasks();
    };
    await runSlowReads(1, 25);
    expect(lines.length).toBe(10);
    advanceMs(1_000);
    await runSlowReads(100, 1);
    expect(lines.at(-1)?.suppressed).toBe(15);
  });
});

describe('the progress of a leader’s log', () => {
  it('counts an entry as replicated once a majority has it, even if the leader’s copy is not durable yet', () => {
    const { progress, advanceMs } = createMember();
    progress.onAppended(5);
    progress.onMessage(2, { type: 'appended', term: 7, round: 1, matchIndex: 3 });
    expect(progress.replicated.position).toBe(3);
    advanceMs(1);
    progress.onMessage(3, appendResponse(5));
    expect(progress.replicated.position).toBe(5);
    expect(progress.durable.position).toBe(0);
  });

  it('ignores acknowledgements of an earlier term', () => {
    const { progress } = createMember();
    progress.onAppended(5);
    progress.onMessage(2, { type: 'appended', term: 6, round: 1, matchIndex: 2 });
    progress.onMessage(3, appendResponse(1));
    expect(progress.replicated.position).toBe(2);
    progress.onAppended(2);
    expect(progress.replicated.position).toBe(1);
  });

  it('does not count an entry as durable if it was replaced while being written', () => {
    const { progress, advanceMs } = createMember();
    progress.onAppended(5);
    progress.onWriting();
    progress.onAppended(4);
    advanceMs(1);
    progress.onDurable();
    expect(progress.durable.position).toBe(3);
    progress.onWriting();
    advanceMs(1);
    progress.onDurable();
    expect(progress.durable.position).toBe(4);
  });

  it('does not count an entry as durable when it replaces a durable entry', () => {
    const { progress, advanceMs } = createMember();
    progress.onAppended(5);
    progress.onWriting();
    advanceMs(1);
    progress.onDurable();
    progress.onAppended(4);
    expect(progress.durable.position).toBe(3);
    expect(progress.durable.timeOf(4)).toBeNull();
  });

  it('counts batches of entries that took over 100 ms to apply', () => {
    const { progress, advanceMs } = createMember();
    for (const ms of [5, 150, 100]) {
      progress.onApplying();
      advanceMs(ms);
      progress.onApplied(ms);
    }
    expect(progress.slowApplies).toBe(1);
  });
});
