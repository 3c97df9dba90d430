import { afterEach, beforeEach, expect, test, vi } from 'vitest';
import type { Terminal } from '../terminal.ts';
import { ProgressLine } from './progress-line.ts';

beforeEach(() => void vi.useFakeTimers());
afterEach(() => void vi.useRealTimers());

function createProgressLine(isTTY: boolean): {
  printedLines: string[];
  ttyWrites: string[];
  progressLine: ProgressLine;
} {
  const printedLines: string[] = [];
  const ttyWrites: string[] = [];
  const terminal: Terminal = {
    data: () => {
      throw new Error('progress must not be written to stdout');
    },
    bytes: () => {},
    progress: (text) => void printedLines.push(text),
    style: (_, text) => text,
  };
  const write = (text: string): void => void ttyWrites.push(text);
  const progressLine = new ProgressLine(terminal, (isTty) => (isTty ? 'a bar of many columns' : 'words'), {
    isTTY,
    columns: 10,
    write,
  });
  return { printedLines, ttyWrites, progressLine };
}

test('without a terminal, prints a line every ten seconds', () => {
  const { printedLines, ttyWrites, progressLine } = createProgressLine(false);
  vi.advanceTimersByTime(25_000);
  progressLine.end();
  vi.advanceTimersByTime(60_000);
  expect(printedLines).toEqual(['words', 'words']);
  expect(ttyWrites).toEqual([]);
});

test('in a terminal, rewrites a single line truncated to the screen width, and clears it at the end', () => {
  const { printedLines, ttyWrites, progressLine } = createProgressLine(true);
  vi.advanceTimersByTime(1_000);
  expect(ttyWrites).toHaveLength(5);
  expect(ttyWrites[0]).toBe('\r\u001b[Ka bar of ');
  progressLine.end();
  expect(ttyWrites.at(-1)).toBe('\r\u001b[K');
  expect(printedLines).toEqual([]);
});
