/** The worker thread of a probe. It runs the service in the simulator, without faults, for the explorer. */
import { stripVTControlCharacters } from 'node:util';
import { parentPort, workerData } from 'node:worker_threads';
import { direct, postgres, program, record, redis, scenario, seconds } from '@polder/testing';
import { messageOf } from '../../exit-code.ts';
import { type Exploration, Explorer, STARTUP_LIMIT_MS } from './explorer.ts';
import type { ProbeRequest, ProbeResult } from './probe.ts';
import { REPORT_PREFIX, type Report } from './report.ts';

/** The maximum number of runs. Each route that crashes the service costs one. */
const MAX_RUNS = 8;
const OUTPUT_LINES = 8;
/** The whole exploration is one operation, and must end before the simulator's liveness check fails. */
const EXPLORATION_US = seconds(3_600);

async function run(request: ProbeRequest): Promise<ProbeResult> {
  const explorer = new Explorer(request.hints);
  const unset = new Set<string>();
  let output: string[] = [];
  let exploring: Promise<unknown> | undefined;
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
      const at = line.indexOf(REPORT_PREFIX);
      if (at < 0) {
        output.push(line.replace(/^.*?member \d+: /, ''));
        return explorer.onPrint(stripVTControlCharacters(line));
      }
      const report: Report = JSON.parse(line.slice(at + REPORT_PREFIX.length));
      if (report.type === 'unset') unset.add(report.name);
      else explorer.onReport(report);
    },
    operation: async (_, client) => {
      exploring ??= explorer.explore(client).then((found) => (exploration = found));
      await exploring;
      return null;
    },
  });
  const probe = scenario({
    replicas,
    clients: 1,
    faultPhaseUs: seconds(0.1),
    paceUs: EXPLORATION_US / 60,
    timeoutUs: EXPLORATION_US,
  }).workload(direct('explore', 'none', () => ({ f: 'explore', key: '', value: null })));
  let failure = `it did not listen on any port within ${STARTUP_LIMIT_MS / 1_000} s of virtual time`;
  for (let runs = 0; runs < MAX_RUNS; runs++) {
    [exploring, output] = [undefined, []];
    const { violation } = await record(probe, 1);
    if (violation === null || exploration !== null) break;
    failure = violation.sentence;
    if (explorer.current === null || explorer.crashes.has(explorer.current)) break;
    explorer.crashes.set(explorer.current, failure);
  }
  const lines = output.flatMap((each) => each.split('\n')).filter((line) => !/^\s*(?:at |$)/.test(line));
  return {
    exploration,
    failure: exploration === null ? failure : null,
    unset: [...unset],
    output: lines.slice(-OUTPUT_LINES),
  };
}

const result = await run(workerData).catch((error) => ({
  exploration: null,
  failure: messageOf(error),
  unset: [],
  output: [],
}));
parentPort?.postMessage(result);
