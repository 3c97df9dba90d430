/** Turns a scenario or a test body into a test for Vitest or `node:test`. */
import { existsSync, mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { basename, dirname, join, relative } from 'node:path';
import { PolderError } from '@polder/core/base/internal';
import {
  type CampaignReport,
  describeViolation,
  type FoundViolation,
  findUnfiredFaultSources,
  formatStory,
  formatTrace,
  type ProtocolTypes,
  parseTrace,
  type Run,
  type RunReport,
  reproducibleViolations,
  type Scenario,
  type StoryStep,
  type Trace,
  unreachedConditions,
  vacuityWarnings,
} from '@polder/core/simulation/internal';
import { type Finding, investigate, realTimeMs } from './finding.ts';
import { play, record, replay, run } from './run.ts';
import { shellQuote, withVariable } from './shell-syntax.ts';
import {
  BODY_OPTIONS,
  type BodyOptions,
  createBodyScenario,
  findInvalidBodyOption,
  type TestLocation,
} from './test-body/body-scenario.ts';
import { watchRealConnections } from './test-body/hook-warning.ts';

interface SearchOptions {
  /** Number of seeds to run. Default: 10 for a scenario, and 100 for a test body. */
  readonly seeds?: number;
  /** The first seed. Default: 1. */
  readonly from?: number;
  /** Real-time limit for shrinking a trace. Default: 30 s, or half of what remains of Vitest's timeout. */
  readonly shrinkForMs?: number;
  /** The directory for the traces of violations. Default: `polder-traces`. */
  readonly out?: string;
}

/** Options of `simulate` with a scenario. */
export interface SimulateOptions<Types extends ProtocolTypes> extends SearchOptions {
  /** The result of `scenario(…)`, with its workload, faults and checks. */
  readonly scenario: Scenario<Types>;
}

/** Options of `simulate` with a test body. */
export interface SimulateBodyOptions extends SearchOptions, BodyOptions {}

/** The context that test runners pass to a test. */
interface TestContext {
  readonly signal?: AbortSignal;
  /** Set only by Vitest. */
  readonly task?: VitestTask & { readonly timeout?: number; readonly file: { readonly filepath: string } };
  readonly onTestFailed?: (hook: (context: FailedTestContext) => Promise<void>, timeoutMs: number) => void;
  /** Set only by `node:test`. */
  readonly name?: string;
  readonly fullName?: string;
  readonly filePath?: string | undefined;
}

interface VitestTask {
  readonly name: string;
  readonly suite?: VitestTask | undefined;
}

type TestFunction = (context?: TestContext) => Promise<void>;

/** What Vitest passes to an `onTestFailed` hook. */
interface FailedTestContext {
  readonly task: { readonly result?: { errors?: { readonly message: string }[] } };
}

/** The running test, independent of the test runner. */
interface TestInfo {
  readonly name: string;
  readonly file: string;
  /** The command that runs only this test, or null if the runner is unknown. */
  readonly command: string | null;
  /** The flags that attach a debugger to that command. */
  readonly debugFlags: string;
  readonly signal: AbortSignal;
  /** Returns the real time until the runner's timeout. */
  readonly remainingMs: () => number;
}

type Settings = Required<SimulateOptions<ProtocolTypes>>;

const DEFAULTS = { seeds: 10, from: 1, shrinkForMs: 30_000, out: 'polder-traces' } as const;
const DEFAULT_BODY_SEEDS = 100;
/** With fewer seeds, an unreached coverage point is only a warning. `polder hunt` uses the same threshold. */
const MIN_SEEDS_FOR_COVERAGE = 100;
const WIDTH_COLUMNS = 120;
/** Extra real time after Vitest's timeout, to finish the current run and build its failure report. */
const GRACE_PERIOD_MS = 120_000;

/**
 * Returns a test function that runs `body` under many seeds: `test('…', simulate(async () => { … }))`. Each seed
 * reloads the test file inside the simulator, with fresh copies of its imports.
 *
 * @param body The test, which may be asynchronous. An error that it throws, such as a failed assertion, is the
 *   violation.
 * @param options The seeds to run, and the faults and hosts of the simulation.
 */
export function simulate(body: () => unknown, options?: SimulateBodyOptions): TestFunction;
/**
 * Returns a test function that runs a scenario: `test('no seat is sold twice', simulate({ scenario }))`. A failing test
 * throws a `PolderError` with one of these codes:
 * - `RuleBroken`: a violation. The message has the seed, the steps that led to it, and a command to reproduce it.
 * - `NothingShown`: the result is inconclusive, because coverage was insufficient.
 * - `NotSimulated`: most seeds were skipped, because they could not be simulated.
 * - `OutOfTime`: the test timed out.
 *
 * If the environment variable `POLDER_SEED` is set, only that seed runs. An attached debugger then stops before the
 * last reported step. To stop at another step, set `POLDER_STOP` to that step's time in milliseconds.
 *
 * @param options The scenario, and the seeds to run.
 */
export function simulate<Types extends ProtocolTypes>(options: SimulateOptions<Types>): TestFunction;
export function simulate(bodyOrOptions: object, bodyOptions: SimulateBodyOptions = {}): TestFunction {
  const start = typeof bodyOrOptions === 'function' ? createBodyTest(bodyOptions) : createScenarioTest(bodyOrOptions);
  // Vitest reads fixture names from this destructuring pattern. The default value keeps runners from treating the
  // parameter as a `done` callback.
  return ({ signal, task, name, fullName, filePath, onTestFailed } = {}) => {
    const outcome = start({ signal, task, name, fullName, filePath } as TestContext);
    onTestFailed?.((failedTest) => reportLateError(failedTest, outcome), GRACE_PERIOD_MS);
    return outcome;
  };
}

function createScenarioTest(options: object): (context: TestContext) => Promise<void> {
  const { scenario } = Object(options) as Settings;
  if (scenario?.spec === undefined) {
    throwInvalidOptions(
      '`simulate` needs a scenario or a function, as in simulate({ scenario: seats }) or simulate(async () => {})',
    );
  }
  const settings = { ...parseSettings(options, ['scenario']), scenario };
  return (context) => runTest(settings, getTestInfo(context, scenario.name));
}

function createBodyTest(options: SimulateBodyOptions): (context: TestContext) => Promise<void> {
  const settings = parseSettings({ ...options, seeds: options.seeds ?? DEFAULT_BODY_SEEDS }, BODY_OPTIONS);
  const problem = findInvalidBodyOption(options);
  if (problem !== null) throwInvalidOptions(problem);
  const stopWatching = options.hosts === undefined ? null : watchRealConnections();
  return async (context) => {
    stopWatching?.();
    const test = getTestInfo(context, '');
    await runTest({ ...settings, scenario: await createBodyScenario(getTestLocation(context), options) }, test);
  };
}

function getTestLocation({ task, name, fullName = name, filePath }: TestContext): TestLocation {
  const getTitles = (each?: VitestTask): string[] => (each === undefined ? [] : [...getTitles(each.suite), each.name]);
  if (task !== undefined) return { path: task.file.filepath, fullName: getTitles(task).join(' > '), isVitest: true };
  if (filePath !== undefined && fullName !== undefined) return { path: filePath, fullName, isVitest: false };
  return throwInvalidOptions(
    '`simulate(body)` cannot identify its test. Pass it to Vitest or node:test: test(title, simulate(body))',
  );
}

/** If Vitest's timeout ended the test, makes Vitest report the test's own error first. */
async function reportLateError({ task: { result } }: FailedTestContext, outcome: Promise<void>): Promise<void> {
  await outcome.catch((error: unknown) => {
    if (!(error instanceof PolderError) || result?.errors?.some(({ message }) => message === error.message) !== false)
      return;
    const { name, message, code } = error;
    result.errors.unshift(Object.assign({ message }, { name, code, stack: `${name}: ${message}` }));
  });
}

function parseSettings(options: object, extraOptionNames: readonly string[]): Required<SearchOptions> {
  const definedOptions = Object.entries(options ?? {}).filter(([, value]) => value !== undefined);
  const settings = { ...DEFAULTS, ...Object.fromEntries(definedOptions) } as Settings;
  const { seeds, from, shrinkForMs, out } = settings;
  const names = [...extraOptionNames, ...Object.keys(DEFAULTS)];
  const [unknownOption] = definedOptions.find(([name]) => !names.includes(name)) ?? [];
  if (unknownOption !== undefined)
    throwInvalidOptions(`\`simulate\` has no option "${unknownOption}". It has ${names.join(', ')}`);
  if (!Number.isSafeInteger(seeds) || seeds < 1) throwInvalidOptions(`\`seeds\` is ${seeds}. Use a positive integer`);
  if (!Number.isSafeInteger(from) || from < 0) throwInvalidOptions(`\`from\` is ${from}. Use a non-negative integer`);
  if (typeof shrinkForMs !== 'number' || !(shrinkForMs >= 0))
    throwInvalidOptions('`shrinkForMs` must be a non-negative number');
  if (typeof out !== 'string') throwInvalidOptions('`out` must be the path of a directory');
  return settings;
}

function getTestInfo(
  { signal = new AbortController().signal, task, name, filePath }: TestContext,
  defaultName: string,
): TestInfo {
  const title = task?.name ?? name ?? defaultName;
  const path = task?.file.filepath ?? filePath;
  const file = path === undefined ? '' : relative('', path);
  const pattern = title.replace(/[\\^$.*+?()[\]{}|/]/g, '\\$&');
  // The real time at which Vitest times out. A timeout of 0 means no timeout.
  const deadlineMs = realTimeMs() + (task?.timeout || Number.POSITIVE_INFINITY);
  const [command, debugFlags] =
    task === undefined
      ? [
          `node ${nodeFlags()}--test-name-pattern=${shellQuote(`^${pattern}$`)} ${shellQuote(file)}`,
          '--inspect-brk after "node"',
        ]
      : [`npx vitest run ${shellQuote(file)} -t ${shellQuote(`${pattern}$`)}`, '--inspect-brk --no-file-parallelism'];
  return {
    name: title,
    file,
    command: file === '' ? null : command,
    debugFlags,
    signal,
    remainingMs: () => deadlineMs - realTimeMs(),
  };
}

/** Returns this process's module-loading flags, such as `--import tsx`, each followed by a space. */
function nodeFlags(): string {
  const loaderFlag = /^(?:--import|--require|-r|--loader|--env-file|--experimental-(?:strip|transform)-types)(?:=.|$)/;
  const flagWithValue = /^(?:--import|--require|-r|--loader|--env-file)$/;
  const { execArgv } = process;
  const flags = execArgv.filter((flag, i) => loaderFlag.test(flag) || flagWithValue.test(execArgv[i - 1] ?? ''));
  return flags.map((flag) => `${shellQuote(flag)} `).join('');
}

async function runTest(settings: Settings, test: TestInfo): Promise<void> {
  const seed = numberFromEnv('POLDER_SEED', /^\d{1,15}$/, 'a seed number');
  if (seed === null) return searchSeeds(settings, test);
  const stopMs = numberFromEnv(
    'POLDER_STOP',
    /^\d+(?:\.\d+)?$/,
    'the time of a reported step in milliseconds, such as 2.5',
  );
  const finding = await reproduceSeed(settings, test, seed);
  if (finding === null) return;
  const error = createFailureError(finding, settings, test);
  await replayForDebugger(settings.scenario, finding, stopMs, error.message);
  throw error;
}

async function searchSeeds(settings: Settings, test: TestInfo): Promise<void> {
  const { scenario, seeds, from } = settings;
  const startedMs = realTimeMs();
  const report = await run(scenario, {
    seeds,
    from,
    onSeed: ({ violation }) => violation === null && !test.signal.aborted && test.remainingMs() > 0,
  });
  const [violation] = reproducibleViolations(report);
  if (violation !== undefined) {
    // Print the violation now, because the runner may time out during shrinking and report only the timeout.
    console.error(`${test.name}: ${formatHeadline(violation)}`);
    const finding = await saveAndShrink(settings, test, await record(scenario, violation.seed));
    throw createFailureError(finding, settings, test);
  }
  if (report.violations.length > 0)
    throw new PolderError('RuleBroken', report.violations.map(formatHeadline).join('\n'));
  if (report.seeds < seeds) {
    const suggestedTimeoutMs = Math.ceil(((realTimeMs() - startedMs) * seeds) / report.seeds / 1_000) * 3_000;
    const advice = `Run fewer seeds, or give the test more time: test(name, { timeout: ${suggestedTimeoutMs} }, simulate(…))`;
    const message = `The test timed out after ${report.seeds} of ${seeds} seeds, without a violation. ${advice}`;
    // The runner may already have reported its own error instead of this one.
    console.error(message);
    throw new PolderError('OutOfTime', message);
  }
  checkCoverage(report, test);
}

/** Throws if the runs are all inconclusive or miss a required coverage point, and warns about other coverage gaps. */
function checkCoverage(report: CampaignReport, { name }: TestInfo): void {
  const { seeds, undecided, firstUndecided } = report;
  const [unreachedPoints, unfiredFaults] = [unreachedConditions(report), findUnfiredFaultSources(report)];
  const seedCount = seeds === 1 ? '1 seed' : `${seeds} seeds`;
  const gaps = [
    ...(undecided === 0
      ? []
      : [`${undecided} of ${seedCount} ${undecided === 1 ? 'is' : 'are'} undecided. ${firstUndecided?.reason}.`]),
    ...(unreachedPoints.length === 0 ? [] : [`Never seen in ${seedCount}: ${unreachedPoints.join('; ')}.`]),
    ...(unfiredFaults.length === 0
      ? []
      : [`These faults never happened in ${seedCount}: ${unfiredFaults.join(', ')}.`]),
    ...vacuityWarnings(report),
  ];
  if (
    undecided + (report.skipped?.count ?? 0) >= seeds ||
    (unreachedPoints.length > 0 && seeds >= MIN_SEEDS_FOR_COVERAGE)
  ) {
    throw new PolderError('NothingShown', `No invariant was violated, but coverage is insufficient. ${gaps.join(' ')}`);
  }
  for (const gap of [...gaps, ...(report.evidence?.blindSpots ?? [])]) console.warn(`${name}: ${gap}`);
}

/**
 * Replays a seed's saved trace. If the trace is missing or no longer fails, reruns the seed from scratch. Returns null
 * if there is no violation.
 */
async function reproduceSeed(settings: Settings, test: TestInfo, seed: number): Promise<Finding | null> {
  const { scenario } = settings;
  const savedTrace = await loadFailingTrace(scenario, getTracePath(settings, test, seed));
  if (savedTrace !== null) return investigate(scenario, savedTrace, { forMs: 0 });
  const report = await record(scenario, seed);
  const { violation, skipReason } = report;
  if (skipReason !== undefined) throw new PolderError('NotSimulated', `Seed ${seed} has no verdict: ${skipReason}`);
  return violation === null ? null : saveAndShrink(settings, test, report);
}

async function loadFailingTrace(scenario: Settings['scenario'], path: string): Promise<Trace | null> {
  if (!existsSync(path)) return null;
  try {
    const trace = parseTrace(readFileSync(path, 'utf8'));
    return (await replay(scenario, trace)).violation === null ? null : trace;
  } catch (error) {
    if (['MalformedTrace', 'TraceDoesNotFit'].includes(Object(error).code)) return null;
    throw error;
  }
}

/** Saves the trace of a violation, and overwrites it with each smaller trace that shrinking finds. */
async function saveAndShrink(settings: Settings, test: TestInfo, report: RunReport): Promise<Finding> {
  const trace = report.trace as Trace;
  const path = getTracePath(settings, test, trace.seed);
  let isWritable = true;
  const save = (best: Trace): void => {
    try {
      mkdirSync(dirname(path), { recursive: true });
      writeFileSync(path, formatTrace(best));
    } catch (error) {
      if (isWritable) console.error(`The trace cannot be saved in ${path}: ${String(error)}`);
      isWritable = false;
    }
  };
  save(trace);
  const forMs = Math.min(settings.shrinkForMs, test.remainingMs() / 2);
  const finding = await investigate(settings.scenario, trace, {
    report,
    forMs,
    signal: test.signal,
    onProgress: ({ best }) => save(best),
  });
  save(finding.trace);
  return finding;
}

function createFailureError(
  { trace, report, story: reportedSteps }: Finding,
  settings: Settings,
  test: TestInfo,
): PolderError {
  const { seed, members } = trace;
  const path = getTracePath(settings, test, seed);
  const message = [
    formatHeadline({ ...report.violation, seed } as FoundViolation),
    '',
    formatStory(reportedSteps, { members, widthColumns: WIDTH_COLUMNS }),
    '',
    `${existsSync(path) ? `The trace is ${path}. ` : ''}Repeat the run with:`,
    `  ${withVariable('POLDER_SEED', seed, test.command ?? 'and the command that runs this test')}`,
    `To stop in the debugger before the last reported step, add ${test.debugFlags}.`,
  ];
  return new PolderError('RuleBroken', message.join('\n'));
}

/** Replays the run, and pauses an attached debugger before the reported step at `stopMs` (default: the last step). */
async function replayForDebugger(
  scenario: Settings['scenario'],
  { trace, story: reportedSteps, size }: Finding,
  stopMs: number | null,
  failureReport: string,
): Promise<void> {
  const steps = reportedSteps.filter(({ member, event }) => member > 0 && event.type !== 'violation');
  // Failure reports round their times to a tenth of a millisecond.
  const requestedStep = stopMs === null ? undefined : steps.find(({ atUs }) => atUs >= stopMs * 1_000 - 50);
  const step = requestedStep ?? steps.at(-1);
  let isStopPending = step !== undefined;
  const onBegin = ({ simulation }: Run<ProtocolTypes>): void => {
    simulation.observe({
      onEvent: ({ timeUs }) => {
        if (!isStopPending || step === undefined || timeUs < step.atUs) return;
        isStopPending = false;
        stopBefore(step, failureReport);
      },
      onSent: () => {},
      onCopy: () => {},
      onActivity: () => {},
    });
  };
  // A `whole` trace was not shrunk, because its replay does not reproduce the violation. Rerun the seed in that case.
  await play(scenario, trace.seed, { onBegin, ...(size === 'whole' ? {} : { trace }) });
}

function stopBefore(_step: StoryStep, _story: string): void {
  // The simulation is about to take `_step`. Set breakpoints in your code now, and continue.
  // biome-ignore lint/suspicious/noDebugger: this is the feature
  debugger; // oxlint-disable-line no-debugger
}

function formatHeadline({ rule, seed, sentence }: FoundViolation): string {
  return `${describeViolation(rule, seed)}: ${sentence}`;
}

function getTracePath({ out }: Settings, { file, name }: TestInfo, seed: number): string {
  const words = `${basename(file).replace(/\..*/, '')} ${name}`.toLowerCase().match(/[\p{L}\p{N}]+/gu) ?? [];
  return join(out, `${words.join('-').slice(0, 60)}-${seed}.trace.json`);
}

function numberFromEnv(variable: string, pattern: RegExp, description: string): number | null {
  const text = process.env[variable] ?? '';
  if (text === '') return null;
  return pattern.test(text) ? Number(text) : throwInvalidOptions(`${variable} is "${text}". Set it to ${description}`);
}

function throwInvalidOptions(message: string): never {
  throw new PolderError('InvalidOptions', `${message}.`);
}
