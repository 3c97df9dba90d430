/** `polder plan`: predicts latency, staleness and availability of the consistency levels. */
import { writeFileSync } from 'node:fs';
import { setImmediate } from 'node:timers/promises';
import { Plan, type PlanReport, type PlanSpec } from '@polder/core/protocols/internal';
import type { Command } from 'commander';
import { withExitCodes } from '../command-help.ts';
import { CommandError, ExitCode, messageOf } from '../exit-code.ts';
import { readTextFile } from '../files/text-file.ts';
import { integerParser } from '../integer-flag.ts';
import { withInterruptSignal } from '../simulate/interruption.ts';
import { ProgressLine } from '../simulate/progress-line.ts';
import type { Terminal } from '../terminal.ts';
import { EXAMPLE_PLAN } from './example.ts';
import { compareWithPbs } from './pbs-comparison.ts';
import { drawPlanChart } from './plan-chart.ts';
import { checkDuration, parsePlan, parsePlanText } from './plan-file.ts';
import { formatPlan } from './plan-text.ts';

interface PlanFlags {
  readonly seed?: number;
  readonly requests?: number;
  readonly svg?: string;
  readonly json?: boolean;
  readonly example?: boolean;
}

/** The simulation yields to the event loop after this many events, to handle signals and update the progress line. */
const EVENTS_PER_SLICE = 5_000;

export function addPlan(program: Command, terminal: Terminal): void {
  const command = program
    .command('plan')
    .argument('[file]', 'JSON plan file; see docs/guides/planning-levels.md (default: an example with three regions)')
    .description('predict latency, staleness and availability of registers at each consistency level')
    .option(
      '--seed <n>',
      'seed of the simulation; the same seed gives the same report (default: from the file, or 1)',
      integerParser(0, 1_000_000_000_000),
    )
    .option(
      '--requests <n>',
      'number of simulated requests (default: from the file, or 20000)',
      integerParser(1, 10_000_000),
    )
    .option('--svg <file>', 'write a latency and staleness chart to this file')
    .option('--json', 'print JSON')
    .option('--example', 'print the example plan as a template')
    .action(async (path: string | undefined, flags: PlanFlags) => {
      if (flags.example) return terminal.data(JSON.stringify(EXAMPLE_PLAN, null, 2));
      const { seed, requests } = flags;
      const basePlan = path === undefined ? parsePlan(EXAMPLE_PLAN) : parsePlanText(readPlanText(path), path);
      const spec = { ...basePlan, seed: seed ?? basePlan.seed, requests: requests ?? basePlan.requests };
      checkDuration(spec);
      if (path === undefined)
        terminal.progress('Planning the example with three regions. To see it: polder plan --example');
      const report = await withInterruptSignal((signal) => runPlan(spec, terminal, signal));
      const comparison = compareWithPbs(spec);
      if (flags.svg !== undefined) {
        writeFileSync(flags.svg, drawPlanChart(report));
        terminal.progress(`Wrote ${flags.svg}.`);
      }
      const { visibleFraction, ...closedForm } = comparison;
      // The prediction of PBS (probabilistically bounded staleness), for comparison with the simulation.
      const pbs = { ...closedForm, seen: report.probedUs.map((us) => visibleFraction(us)) };
      terminal.data(flags.json ? JSON.stringify({ ...report, pbs }) : formatPlan(spec, report, comparison));
    });
  withExitCodes(command, { 0: 'done', 1: 'interrupted', 2: 'invalid plan, or wrong usage' });
}

/** Runs the simulation in slices, so that the signal can stop it. */
export async function runPlan(spec: PlanSpec, terminal: Terminal, signal: AbortSignal): Promise<PlanReport> {
  const plan = new Plan(spec);
  const progress = new ProgressLine(terminal, () => `planning: ${Math.floor(plan.progress * 100)} %`);
  try {
    while (!plan.finished) {
      plan.advance(EVENTS_PER_SLICE);
      await setImmediate();
      if (signal.aborted)
        throw new CommandError(ExitCode.failure, 'Interrupted. For a shorter run, use: --requests 2000');
    }
    return plan.report();
  } finally {
    progress.end();
  }
}

function readPlanText(path: string): string {
  try {
    return readTextFile(path);
  } catch (cause) {
    const text = `Cannot read the plan ${path}: ${messageOf(cause)}. For an example, run: polder plan --example`;
    throw new CommandError(ExitCode.usage, text, { cause });
  }
}
