/**
 * The worker thread that `probe.ts` starts. It runs the service in the simulator without faults, while an `Explorer`
 * client discovers its routes.
 */
import { stripVTControlCharacters } from 'node:util';
import { parentPort, workerData } from 'node:worker_threads';
import { directWorkload, postgres, program, record, redis, scenario, seconds } from '@polder/testing';
import { lastEnginePackageError } from '@polder/testing/internal';
import { messageOf } from '../../exit-code.ts';
import { type Exploration, Explorer, STARTUP_TIMEOUT_MS } from './explorer.ts';
import type { ProbeRequest, ProbeResult } from './probe.ts';
import { type AgentReport, REPORT_PREFIX } from './report.ts';

/** The maximum number of runs. Whenever a route crashes the service, another run is needed. */
const MAX_RUNS = 8;
const OUTPUT_TAIL_LINES = 8;
/** The whole exploration is one operation, and must end before the simulator's liveness check fails. */
const EXPLORATION_TIMEOUT_US = seconds(3_600);

async function run(request: ProbeRequest): Promise<ProbeResult> {
  const explorer = new Explorer(request.hints);
  const unsetVariables = new Set<string>();
  let output: string[] = [];
  let explorationTask: Promise<unknown> | undefined;
  let exploration: Exploration | null = null;
  const replicas = await program(request.file, {
    members: 1,
    cwd: request.cwd,
    preload: request.preload,
    args: () => request.args,
    env: () => request.env,
    hosts: {
      ...(request.postgres !== null && { db: postgres(request.postgres) }),
      ...(request.redis && { redis: redis() }),
    },
    print: (line) => {
      const prefixIndex = line.indexOf(REPORT_PREFIX);
      if (prefixIndex < 0) {
        output.push(line.replace(/^.*?member \d+: /, ''));
        return explorer.onPrint(stripVTControlCharacters(line));
      }
      const report: AgentReport = JSON.parse(line.slice(prefixIndex + REPORT_PREFIX.length));
      if (report.type === 'missingEnvVariable') unsetVariables.add(report.name);
      else explorer.onReport(report);
    },
    operation: async (_, client) => {
      explorationTask ??= explorer.explore(client).then((result) => (exploration = result));
      await explorationTask;
      return null;
    },
  });
  const probe = scenario({
    replicas,
    clients: 1,
    faultPhaseUs: seconds(0.1),
    timeScaleUs: EXPLORATION_TIMEOUT_US / 60,
    timeoutUs: EXPLORATION_TIMEOUT_US,
  }).workload(directWorkload('explore', 'none', () => ({ f: 'explore', key: '', value: null })));
  let failure = `it did not listen on any port within ${STARTUP_TIMEOUT_MS / 1_000} s of virtual time`;
  for (let runs = 0; runs < MAX_RUNS; runs++) {
    [explorationTask, output] = [undefined, []];
    const { violation } = await record(probe, 1);
    if (violation === null || exploration !== null) break;
    failure = violation.sentence;
    if (explorer.currentRouteKey === null || explorer.crashReasons.has(explorer.currentRouteKey)) break;
    explorer.crashReasons.set(explorer.currentRouteKey, failure);
  }
  const lines = output.flatMap((each) => each.split('\n')).filter((line) => !/^\s*(?:at |$)/.test(line));
  return {
    exploration,
    failure: exploration === null ? failure : null,
    unsetVariables: [...unsetVariables],
    output: lines.slice(-OUTPUT_TAIL_LINES),
  };
}

const result = await run(workerData).catch((error) => ({
  exploration: null,
  failure: messageOf(error),
  unsetVariables: [],
  output: [],
}));
parentPort?.postMessage({ result, packageError: lastEnginePackageError() });
