/** Opens a file of any kind that the view knows. Its content decides, not its name. */

import { decodeText } from '@polder/core';
import { type HistoryEvent, inModelWords, isKvHistory, readHistory } from '@polder/core/checkers';
import { readShiViz, type Trace } from '@polder/core/clocks';
import { parseTrace } from '@polder/core/simulation';
import { contentOf, packedIn } from '../../report/content.ts';
import { parseAddress } from '../../run/address.ts';
import type { Plan } from '../../run/messages.ts';
import { setupOfTrace } from '../../run/trace-link.ts';
import { historyChart, logChart } from './file-charts.ts';
import { ADVICE, rejectForeignFile } from './file-kind.ts';
import { findingOf } from './history-finding.ts';
import type { Finding, NamedChart, Opened, Tell, ToWorker } from './opened.ts';
import { type Replayed, replay } from './replay.ts';
import { numbered, openedOf, type Told } from './told.ts';
import { plural, valueText } from './words.ts';

/** A line with a vector clock, with the process before it, or a log's first line that says where the clocks are. */
const CLOCK = /^(?:\d+ )?\S+ \{\s*\\?"[^{}\n]*\\?":\s*\d+[^{}\n]*\}|^.*\(\?<clock>/m;
const TRACE = /^\s*\{\s*"polder":\s*"trace"/;
/** Every format of histories has this word. */
const OPERATION = /\binvoke\b/;
const MARKUP = /^\s*<(?:!doctype html|html|svg|\?xml)/i;
/** How much of a file tells its kind. */
const START = 100_000;

export async function open(asked: ToWorker, tell: Tell): Promise<void> {
  const { name, source } = asked;
  if (source instanceof Uint8Array) await openFile(asked, source, tell);
  else await openRun(name, source, null, tell);
  tell({ type: 'done' });
}

async function openRun(name: string, replayed: Replayed, broken: Told['broken'], tell: Tell): Promise<void> {
  tell({ type: 'opened', opened: openedOf({ ...(await replay(replayed, tell)), name, broken }) });
}

async function openFile({ name, bug, own }: ToWorker, bytes: Uint8Array, tell: Tell): Promise<void> {
  rejectForeignFile(name, bytes.length, bytes);
  const text = decodeText(bytes);
  const start = text.slice(0, START);
  if (text.trim() === '') throw new Error('This file is empty.');
  if (MARKUP.test(start)) return tell({ type: 'opened', opened: await savedPage(name, text) });
  if (CLOCK.test(start)) return openLog(name, text, tell);
  if (!TRACE.test(start)) return openHistory(name, text, tell);
  const { violation } = parseTrace(text);
  const setup = await setupOfTrace(text, own);
  const replayed = {
    setup: bug === null ? setup : { ...setup, bug },
    code: own?.code ?? null,
    changes: [],
    untilUs: null,
  };
  await openRun(name, replayed, violation, tell);
}

/** Reads a page that the lab or `polder hunt` has saved. */
async function savedPage(name: string, text: string): Promise<Opened> {
  const packed = packedIn(text);
  const damaged = (): never => {
    throw new Error(`The run in ${name} is damaged, perhaps because the file was cut off. Save it again.`);
  };
  const content = packed === null ? null : await contentOf(packed).catch(damaged);
  if (content === null) throw new Error(`${name} contains no run. To save one, choose "The run, as a page".`);
  const { shown, hints, link } = content;
  if ('opened' in shown) return { ...shown.opened, name };
  const opened = openedOf({ ...shown.told, steps: numbered(shown.told.steps) });
  const finding = { ...opened.finding, notes: [...opened.finding.notes, ...hints] };
  return { ...opened, name, finding, plan: planOf(link) };
}

/** Returns null if the link names no run that this version can play. */
function planOf(link: string): Plan | null {
  const [address] = /#.*\?.*/.exec(link) ?? [];
  try {
    return address === undefined ? null : parseAddress(address).plan;
  } catch {
    return null;
  }
}

function openHistory(name: string, text: string, tell: Tell): void {
  tell({ type: 'progress', text: 'Reading', share: null });
  const read = historyIn(name, text);
  const events = isKvHistory(read.events) ? read.events : inModelWords(read.events);
  const whole: NamedChart = { name: 'All keys', chart: historyChart(events, null) };
  const checking: Finding = {
    result: 'read',
    title: `Checking ${plural(events.length, 'event')}…`,
    more: 'You can already look around.',
    focus: null,
    order: null,
    notes: [],
  };
  tell({ type: 'opened', opened: { name, views: [whole], finding: checking, told: null } });
  tell({ type: 'progress', text: 'Looking for an order that explains every answer', share: null });
  const finding = findingOf({ ...read, events });
  tell({ type: 'found', finding, view: keyView(events, finding) });
}

/** Any text that is of no other kind ends up here, so an error must not assume that it was meant as a history. */
function historyIn(name: string, text: string): ReturnType<typeof readHistory> {
  try {
    return readHistory(text);
  } catch (cause) {
    if (!(cause instanceof Error) || OPERATION.test(text.slice(0, START))) throw cause;
    throw new Error(`${name} is not a run. ${ADVICE} Read as a history, ${cause.message}.`, { cause });
  }
}

/** Keys are independent, so operations on others say nothing about a violation. */
function keyView(events: readonly HistoryEvent[], { result, focus }: Finding): NamedChart | null {
  const event = events[focus ?? -1];
  if (result !== 'broken' || event === undefined || event.f === 'txn') return null;
  const isOnly = events.every(({ key }) => key === event.key);
  return isOnly ? null : { name: `Only ${valueText(event.key)}`, chart: historyChart(events, event.key) };
}

function openLog(name: string, text: string, tell: Tell): void {
  tell({ type: 'progress', text: 'Reading', share: null });
  const traces = readShiViz(text);
  const views: NamedChart[] = [];
  const notes: string[] = [];
  for (const [i, trace] of traces.entries()) {
    const title = trace.label === '' ? `Run ${i + 1}` : trace.label;
    if (trace.skipped.count > 0) {
      notes.push(
        `Left out: ${plural(trace.skipped.count, 'line')} without an event, the first in line ${trace.skipped.firstLine}.`,
      );
    }
    if (trace.result.type === 'valid') views.push({ name: title, chart: logChart(trace.result.log) });
    else notes.push(problemOf(trace, trace.result.problem));
  }
  if (views.length === 0) throw new Error(notes.at(-1) ?? 'This log has no events.');
  const { lanes, marks } = (views[0] as NamedChart).chart;
  const finding: Finding = {
    result: 'read',
    title: `${plural(marks.length, 'event')} of ${lanes.length === 1 ? 'one process' : `${lanes.length} processes`}.`,
    more: 'Choose an event to see what may have led to it, and what it may have led to.',
    focus: null,
    order: null,
    notes,
  };
  const opened: Opened = { name, views, finding, told: null };
  tell({ type: 'opened', opened });
}

function problemOf({ label }: Trace, { line, process, reason, found, expected, absent }: ClockProblem): string {
  const where = label === '' ? '' : ` of ${label}`;
  const advice =
    absent === null
      ? `It says ${found}, and should say ${expected}.`
      : 'If each process has a log of its own, join them in one file first.';
  return `Line ${line}${where} has a wrong clock: ${process}: ${reason}. ${advice}`;
}

type ClockProblem = Extract<Trace['result'], { type: 'malformed' }>['problem'];
