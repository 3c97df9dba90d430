/** Formats the events of `polder sim` as text. */

import { formatCount, pluralize } from '../../format-count.ts';
import { formatTable } from '../../terminal.ts';
import { formatSeconds } from '../duration.ts';
import { faultSymbol } from '../fault-spans.ts';
import { formatCounters, formatCounts, formatFaultCounts, getFaultLabel } from '../labels.ts';
import type { SimEvent, SimReport } from './events.ts';

export function formatEvent(event: SimEvent): string {
  switch (event.type) {
    case 'begin': {
      const { seed, members, forUs } = event;
      return `seed ${seed}: ${pluralize(members, 'member')}; faults occur for ${forUs / 1_000_000} simulated seconds`;
    }
    case 'fault':
      return formatLine(event.atUs, `${faultSymbol(event.fault)} ${event.words}`);
    case 'elected':
      return formatLine(event.atUs, `★ member ${event.member} leads in term ${event.term}`);
    case 'stopped':
      return formatLine(event.atUs, `■ member ${event.member} halts: ${event.why}`);
    case 'status':
      return formatStatus(event);
    case 'healed':
      return formatLine(event.atUs, '✓ the faults end; all links and members work, so the cluster must make progress');
    case 'violation':
      return formatLine(event.atUs, `◀ the invariant "${event.rule}" is violated: ${event.sentence}`);
    case 'end':
      return formatEnd(event.report);
    default:
      return event satisfies never;
  }
}

function formatLine(atUs: number, text: string): string {
  return `${formatSeconds(atUs).padStart(10)}  ${text}`;
}

function formatStatus({ atUs, members }: Extract<SimEvent, { type: 'status' }>): string {
  const formatCell = (value: string | number | null): string => (value === null ? '-' : String(value));
  const table = formatTable(
    ['MEMBER', 'STATE', 'ROLE', 'TERM', 'COMMIT', 'APPLIED'],
    members.map(({ member, state, role, term, commit, applied }) =>
      [member, state, role, term, commit, applied].map(formatCell),
    ),
  );
  return [formatLine(atUs, 'status'), ...table.split('\n').map((row) => `            ${row}`)].join('\n');
}

function formatEnd(report: SimReport): string {
  const { operations, frames, faults, counts, seen, violation, unknown, events, simulatedUs, sources, stopped } =
    report;
  const verdict =
    violation !== null
      ? `violation: ${violation.rule}`
      : unknown !== null
        ? `no violation found, but the check is incomplete: ${unknown}`
        : 'no violation: the members agree, and the history is linearizable';
  return [
    `summary of ${formatCount(events)} events in ${formatSeconds(simulatedUs)}:`,
    `  nemeses     ${sources.map(getFaultLabel).join(', ')}`,
    `  faults      ${formatFaultCounts(faults)}`,
    `  operations  ${formatCount(operations.ok)} ok, ${formatCount(operations.fail)} failed, ${formatCount(operations.info)} unknown`,
    `  frames      ${formatCounts(frames)}`,
    `  counters    ${formatCounters(counts)}`,
    `  stopped     ${pluralize(stopped, 'member')} halted before the end`,
    `  coverage    ${seen.length === 0 ? 'none of the expected events' : seen.join('; ')}`,
    verdict,
  ].join('\n');
}
