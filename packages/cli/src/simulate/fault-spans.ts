/** Computes how long each fault lasts: a crash until the restart, a partition until it heals. */
import type { FaultSpan } from '@polder/core/checkers/internal';
import { FAULTS, type Fault, type RunReport } from '@polder/core/simulation';
import { describeFault, getAffectedMembers, isRepair } from '@polder/core/simulation/internal';

/** A fault that is still in effect. `endedBy` is the type of the fault event that will end it. */
type OpenSpan = FaultSpan & { readonly endedBy: string };

/** Returns the spans, sorted by start time. A fault that is never repaired lasts until the end of the run. */
export function computeFaultSpans(faultTimes: RunReport['faultTimes']): FaultSpan[] {
  const spans: FaultSpan[] = [];
  let openSpans: OpenSpan[] = [];
  for (const { atUs, fault } of faultTimes) {
    const isEnded = (span: OpenSpan): boolean => endsSpan(fault, span.endedBy, span.members);
    for (const span of openSpans) if (isEnded(span)) spans.push(closeSpan(span, atUs));
    openSpans = openSpans.filter((span) => !isEnded(span));
    // The crash that such a fault arms has its own span.
    if (isRepair(fault) || fault.type === 'crashAtPoint' || fault.type === 'crashInCall') continue;
    const { kind, until } = FAULTS[fault.type];
    const span = { label: describeFault(fault), fromUs: atUs, toUs: null, members: getAffectedMembers(fault), kind };
    if (until === undefined) spans.push({ ...span, toUs: atUs });
    else openSpans.push({ ...span, endedBy: until });
  }
  return [...spans, ...openSpans.map((span) => closeSpan(span, null))].sort((a, b) => a.fromUs - b.fromUs);
}

/** Whether `fault` ends an open span that affects `members`. `endedBy` is the fault type that closes the span. */
export function endsSpan(fault: Fault, endedBy: string, members: readonly number[]): boolean {
  const { ends = [fault.type] } = FAULTS[fault.type];
  return ends.includes(endedBy) && (!('member' in fault) || members.includes(fault.member));
}

function closeSpan({ label, fromUs, members, kind }: OpenSpan, toUs: number | null): FaultSpan {
  return { label, fromUs, toUs, members, kind };
}

/** Returns the symbol for a fault or for a repair. */
export function faultSymbol(fault: Fault): '✗' | '✓' {
  return isRepair(fault) ? '✓' : '✗';
}
