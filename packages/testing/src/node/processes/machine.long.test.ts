/** Tests how the processes of a member end, and what their peers observe. */
import { type Fault, type FaultSource, rollingRestart, seconds } from '@polder/core/simulation';
import { describe, expect, it } from 'vitest';
import { runProgram } from '../../../test/node/run-program.ts';
import type { ProgramOptions } from '../program.ts';

/** Injects a single fault within the first half second. */
function singleFault(fault: Fault): FaultSource {
  let rounds = 0;
  return { name: 'one fault', weight: 1, plan: () => (rounds++ > 0 ? [] : [{ afterUs: 1, act: fault }]) };
}

describe('the peer of a member', () => {
  const createPeersProgram = (options: string, serverCode = ''): string => `
    import { connect, createServer } from 'node:net';
    if (process.env.MEMBER === '1') { createServer((socket) => { socket.resume(); ${serverCode} }).listen(7); }
    else connect({ port: 7, host: 'member-1', ${options} }).resume().on('error', ({ code }) => console.log(code)).on('close', () => {
      console.log('closed');
      connect(7, 'member-1').on('error', ({ code }) => console.log(code));
    });`;
  const getOutputAfterCrash = async (isPowerLoss: boolean, options = ''): Promise<readonly string[]> => {
    const faults = [singleFault({ type: 'crash', member: 1, power: isPowerLoss })];
    return (await runProgram(createPeersProgram(options), { members: 2, faults, faultPhaseUs: seconds(3) })).lines;
  };

  it('sees a killed process close its connections and refuse new ones', async () => {
    expect(await getOutputAfterCrash(false)).toEqual(['2: closed', '2: ECONNREFUSED']);
  });

  it('sees an exiting process close its connections and refuse new ones', async () => {
    const { lines } = await runProgram(createPeersProgram('', 'process.exit(1);'), {
      members: 2,
      mayStop: true,
      faultPhaseUs: 10_000,
    });
    expect(lines).toEqual(['2: closed', '2: ECONNREFUSED']);
  });

  it('sees nothing when the machine loses power', async () => {
    expect(await getOutputAfterCrash(true)).toEqual([]);
  });

  it('detects a power loss through keep-alive', async () => {
    expect(await getOutputAfterCrash(true, 'keepAlive: true, keepAliveInitialDelay: 1000')).toEqual([
      '2: ECONNRESET',
      '2: closed',
    ]);
  });
});

describe('in a rolling restart', () => {
  const createService = (handlerCode: string): string => `
    import { createServer } from 'node:http';
    const server = createServer((_, response) => setTimeout(() => response.setHeader('connection', 'close').end(), 30)).listen(80);
    console.log('starts');
    process.on('exit', (code) => console.log('exits with', code));
    ${handlerCode}`;
  const runRollingRestart = async (handlerCode: string) => {
    const { lines, report } = await runProgram(createService(handlerCode), {
      members: 2,
      faults: [rollingRestart({ graceMs: 200 })],
      operation: async (_, { fetch }) => (await fetch('http://localhost/')).text(),
    });
    expect(report.violation).toBeNull();
    expect(lines.filter((line) => line.endsWith('starts')).length).toBeGreaterThan(2);
    return {
      exitedCleanly: lines.some((line) => line.endsWith('exits with 0')),
      lostRequests: report.operations.info > 0,
    };
  };

  it('a program that closes its server loses no requests and exits on its own', async () => {
    expect(await runRollingRestart(`process.on('SIGTERM', () => server.close());`)).toEqual({
      exitedCleanly: true,
      lostRequests: false,
    });
  });

  it('a program that exits immediately loses requests', async () => {
    expect(await runRollingRestart(`process.on('SIGTERM', () => process.exit());`)).toEqual({
      exitedCleanly: true,
      lostRequests: true,
    });
  });

  it('a program without a handler is terminated by the signal', async () => {
    expect(await runRollingRestart('')).toEqual({ exitedCleanly: false, lostRequests: true });
  });

  it('a program kept alive by a timer is killed after the grace period', async () => {
    const lingeringCode = `setInterval(() => {}, 1000); process.on('SIGTERM', () => server.close());`;
    expect(await runRollingRestart(lingeringCode)).toEqual({ exitedCleanly: false, lostRequests: false });
  });
});

it('replaces a worker that exits during a request, deterministically for a seed', async () => {
  const source = `
    import cluster from 'node:cluster';
    import { createServer } from 'node:http';
    if (cluster.isPrimary) cluster.on('exit', () => cluster.fork()).fork();
    else createServer((_, response) => (Math.random() < 0.3 ? process.exit(1) : response.end(String(process.pid)))).listen(80);`;
  const run = async () => {
    const operation: ProgramOptions['operation'] = async (_, { fetch }) => (await fetch('http://localhost/')).text();
    const { hash, violation, history } = (await runProgram(source, { operation, faultPhaseUs: seconds(0.2) })).report;
    return { hash, violation, pids: new Set(history.flatMap(({ type, value }) => (type === 'ok' ? [value] : []))) };
  };
  const firstRun = await run();
  expect([firstRun.violation, firstRun.pids.size > 2]).toEqual([null, true]);
  expect(await run()).toEqual(firstRun);
});

it('restarts a program that failed, but not one that exited with code 0', async () => {
  const { lines } = await runProgram(`console.log('starts'); process.exit(process.env.MEMBER - 1);`, {
    members: 2,
    mayStop: true,
    faultPhaseUs: seconds(3),
  });
  expect(lines.filter((line) => line === '1: starts')).toHaveLength(1);
  expect(lines.filter((line) => line === '2: starts').length).toBeGreaterThan(1);
});

it('stops a member whose program sends itself a signal that it does not handle', async () => {
  const { report } = await runProgram('process.kill(process.pid);');
  expect(report.violation).toMatchObject({ rule: 'No stop', sentence: expect.stringContaining('got SIGTERM') });
});

it('runs the entry file in each cluster worker, and reports a worker that crashes', async () => {
  const { lines, report } = await runProgram(`
    import cluster from 'node:cluster';
    if (cluster.isPrimary) cluster.fork().on('exit', () => cluster.fork({ CRASHES: 1 }));
    else console.log(cluster.worker.id, process.pid);
    if (process.env.CRASHES) throw new Error('in the worker');
    cluster.worker?.disconnect();`);
  expect(lines).toEqual(['1: 1 101', '1: 2 201']);
  expect(report.violation).toMatchObject({ rule: 'No crash', sentence: expect.stringMatching(/in the worker.*:5/) });
});

it.each([
  [`require('child_process').fork(__filename, { silent: true })`, /`silent` of `fork`/],
  [`require('child_process').fork(__filename, { stdio: 'pipe' })`, /`stdio` of `fork`/],
  [`new (require('worker_threads').Worker)('1', { eval: true })`, /`eval` of `Worker`/],
  [`process.kill(process.pid, 'SIGSTOP')`, /SIGSTOP is not simulated/],
])('rejects %s and names the unsupported feature', async (source, message) => {
  expect((await runProgram(source)).report.violation?.sentence).toMatch(message);
});
