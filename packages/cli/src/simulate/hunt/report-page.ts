/** Builds a standalone HTML report by embedding a run in the report template of `polder lab`. */
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { deflateSync } from 'node:zlib';
import type { RunReport, StoryStep, Trace } from '@polder/core/simulation';
import { labDistDirectory } from '../../lab/built-page.ts';

export interface ReportedRun {
  readonly trace: Trace;
  readonly report: RunReport;
  readonly steps: readonly StoryStep[];
  /** Suggestions for the user, such as commands to run next. */
  readonly hints: readonly string[];
}

/** The placeholder in the template, which is replaced with the encoded run. */
const PLACEHOLDER = 'NOTHING</script>';

/** Returns the report's HTML, or null if the template is missing because the lab has not been built. */
export function buildReportPage({ trace, report, steps, hints }: ReportedRun): string | null {
  const template = readTemplate(join(labDistDirectory(), 'report.html'));
  if (template === null) return null;
  const { members, history, violation } = report;
  const name = `${trace.scenario}, seed ${trace.seed}`;
  // The template defines these keys. `told` is a run given as a list of steps, `broken` is the violation that the trace
  // recorded, and `unplayed` lists steps that could not be replayed.
  const replayedRun = { name, members, steps, history, violation, unplayed: [], broken: trace.violation };
  const content = JSON.stringify({ shown: { told: replayedRun }, hints, link: '' });
  // Base64 is safe to embed, because it cannot contain a closing script tag.
  return template.replace(PLACEHOLDER, () => `${deflateSync(content).toString('base64')}</script>`);
}

function readTemplate(path: string): string | null {
  try {
    return readFileSync(path, 'utf8');
  } catch {
    return null;
  }
}
