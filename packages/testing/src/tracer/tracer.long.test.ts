/**
 * Tests the failure reports (`formatStory`) of small programs. Reports for whole services are tested in
 * test/system/stories.long.test.ts.
 */
import { execFileSync } from 'node:child_process';
import { writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import {
  causalSlice,
  check,
  crash,
  directWorkload,
  formatStory,
  hasOccurred,
  network,
  type ProtocolTypes,
  type Scenario,
  StoryRecorder,
  scenario,
  seconds,
  unreachedConditions,
} from '@polder/core/simulation';
import { temporaryDirectory } from '@polder/test-support/directories';
import { describe, expect, it, vi } from 'vitest';
import { type ProgramOptions, program } from '../node/program.ts';
import { play, run } from '../runner/run.ts';
import { narrateRun } from '../runner/story.ts';
import { SourceLines } from './source-lines.ts';

const folder = temporaryDirectory();
let programCount = 0;

/** Creates a scenario that runs `source`. The sources below start with a newline, so their code begins on line 2. */
async function createScenario<State>(source: string, options: Partial<ProgramOptions<State>> = {}) {
  const file = join(folder, `${++programCount}.mjs`);
  await writeFile(file, source);
  const replicas = await program<State>(file, { members: 1, operation: () => null, ...options });
  const baseScenario = scenario({ replicas, clients: 1, faultPhaseUs: seconds(0.2), thinkUs: 30_000 });
  const askWorkload = directWorkload('asking', 'none', ({ fresh }) => ({
    f: 'ask',
    key: '',
    value: `needle-${fresh()}`,
  }));
  return (options.operation === undefined
    ? baseScenario
    : baseScenario.workload(askWorkload)) as unknown as Scenario<ProtocolTypes>;
}

/**
 * Finds the first seed that violates an invariant, and returns its failure report. The report has one line per step,
 * and the program's path is shortened to `p`. So `p:4` is line 4 of the program, whereas `p0` is a client process.
 */
async function findFailureReport(failingScenario: Scenario<ProtocolTypes>, widthColumns = 2_000): Promise<string> {
  const [firstViolation] = (await run(failingScenario, { seeds: 50, onSeed: ({ violation }) => violation === null }))
    .violations;
  const { story } = await narrateRun(failingScenario, firstViolation?.seed ?? 0);
  return `seed ${firstViolation?.seed}\n${formatStory(story, { members: 2, widthColumns })}`.replace(
    /[^\s(]*\/\d+\.mjs/g,
    'p',
  );
}

const failOnAnySuccess = check('Never', (history) => ({
  result: history.some(({ type }) => type === 'ok') ? 'invalid' : 'valid',
  sentence: 'an operation succeeded',
}));

const TICKET_SERVICE = `
  import { readFile, writeFile } from 'node:fs/promises';
  import { createServer } from 'node:http';
  let last = Number(await readFile('last', 'utf8').catch(() => 0)) || 0;
  createServer(async (_request, response) => {
    const ticket = String(++last);
    await writeFile('last', ticket);
    console.log('gave', ticket);
    setTimeout(() => response.end(ticket), 5);
  }).listen(80);`;

const createTicketScenario = (members: number) =>
  createScenario(TICKET_SERVICE, {
    members,
    operation: async (_, { fetch }) => (await fetch('http://member-1/next')).text(),
  });

describe('the failure report of a program', () => {
  it('lists requests, files, timers, output and lost writes, each with its source line', async () => {
    const uniqueTicketsCheck = check('Unique', (history) => {
      const issuedTickets = history.filter(({ type }) => type === 'ok').map(({ value }) => value);
      return { result: new Set(issuedTickets).size < issuedTickets.length ? 'invalid' : 'valid', sentence: 'twice' };
    });
    const report = await findFailureReport((await createTicketScenario(1)).faults(crash()).check(uniqueTicketsCheck));
    expect(report).toContain('Member 1 finds no file last (p:4).');
    expect(report).toMatch(/For p\d, member 1 receives GET \/next from the client/);
    expect(report).toContain('writes `1` to last (p:7)');
    expect(report).toContain('prints `gave 1` (p:8)');
    expect(report).toContain('is woken by its timer of 5 ms (p:9) and answers GET /next with 200 `1`');
    expect(report).toMatch(/file last held .*, and now .*\. Its last change \(p:7\) was not synced\./);
    expect(report).toMatch(/p:7 +await writeFile\('last', ticket\);/);
  });

  it('recording does not change the run, and unrecorded runs capture no stack traces', async () => {
    const scenarioWithFaults = (await createTicketScenario(2)).faults(crash(), network.any());
    const stackSpy = vi.spyOn(SourceLines.prototype, 'captureStack');
    for (const seed of [1, 2, 3]) {
      stackSpy.mockClear();
      const untraced = await play(scenarioWithFaults, seed);
      expect(stackSpy, `seed ${seed}`).not.toHaveBeenCalled();
      const traced = await play(scenarioWithFaults, seed, { onBegin: (startedRun) => new StoryRecorder(startedRun) });
      expect(stackSpy, `seed ${seed}`).toHaveBeenCalled();
      expect(traced, `seed ${seed}`).toEqual(untraced);
    }
    stackSpy.mockRestore();
  });

  it('keeps an operation’s value visible when long data is truncated, even at a narrow width', async () => {
    const source = `
      import { createServer } from 'node:http';
      const filler = Array.from({ length: 900 }, (_, i) => 'x' + i);
      createServer(({ url }, response) => response.end(JSON.stringify([filler, url.slice(1), filler]))).listen(80);`;
    const testScenario = await createScenario(source, {
      operation: async ({ value }, { fetch }) =>
        (await (await fetch(`http://localhost/${value as string}`)).text()).length,
    });
    const report = (await findFailureReport(testScenario.check(failOnAnySuccess), 60)).replace(/\s/g, '');
    expect(report).toMatch(/`\[\["x0",[^`]*…[^`]*"x899"\],"needle-\d+",\["x0"[^`]*…[^`]*"x899"\]\]`/);
    expect(report).not.toContain('x450');
  });

  it('follows bytes over a socket, collapses repeated steps, and ends with the line that throws', async () => {
    const report = await findFailureReport(
      await createScenario(
        `
        import { connect, createServer } from 'node:net';
        let beats = 0;
        createServer((socket) => socket.on('data', () => {
          if (++beats === 9) throw new Error('enough');
        })).listen(7000);
        const socket = process.env.MEMBER === '2' && connect(7000, 'member-1');
        if (socket) setInterval(() => socket.write('beat\\n'), 10);`,
        { members: 2 },
      ),
    );
    expect(report).toMatch(/timer of 10 ms \(p:8\) and sends `beat\\n` to member 1\. The same 8 more times/);
    expect(report).toContain('Member 1 receives `beat\\n` from member 2 and throws `Error: enough` (p:5).');
    expect(report.split('\n').length, report).toBeLessThan(15);
  });

  it('matches reads to writes on a socket after an HTTP upgrade', async () => {
    const report = await findFailureReport(
      await createScenario(
        `
        import { createServer, get } from 'node:http';
        createServer().on('upgrade', (_, socket) => {
          socket.write('HTTP/1.1 101 Switching Protocols\\r\\nConnection: upgrade\\r\\nUpgrade: x\\r\\n\\r\\n');
          setTimeout(() => socket.write('news'), 100);
        }).listen(80);
        if (process.env.MEMBER === '2') {
          get('http://member-1/', { headers: { connection: 'upgrade', upgrade: 'x' } })
            .on('upgrade', (_, socket) => socket.on('data', () => { throw new Error('enough'); }));
        }`,
        { members: 2 },
      ),
    );
    expect(report).toContain('sends `news` to member 2');
    expect(report).toContain('Member 2 receives `news` from member 1 and throws');
  });

  it('mentions a pending timer, but not a cleared one', async () => {
    const source = `
      import { createServer } from 'node:http';
      createServer((_, response) => {
        clearTimeout(setTimeout(() => {}, 70_000));
        setTimeout(() => console.log('saved'), 60_000);
        response.end();
      }).listen(80);`;
    const testScenario = await createScenario(source, {
      operation: async (_, { fetch }) => (await fetch('http://localhost/')).status,
    });
    const report = await findFailureReport(testScenario.check(failOnAnySuccess));
    expect(report).toContain('from the client, sets a timer of 60 s (p:5) and answers with 200 (p:6).');
  });

  it('leaves out members that the violation does not depend on', async () => {
    const source = `
      import { createServer } from 'node:http';
      console.log('I am', process.env.MEMBER);
      createServer((_, response) => response.end()).listen(80);`;
    const testScenario = await createScenario(source, {
      members: 1,
      hosts: { idle: join(folder, `${programCount + 1}.mjs`) },
      operation: async (_, { fetch }) => (await fetch('http://localhost/')).status,
    });
    let recorder: StoryRecorder<ProtocolTypes> | undefined;
    await play(testScenario.check(failOnAnySuccess), 1, {
      onBegin: (startedRun) => (recorder = new StoryRecorder(startedRun)),
    });
    recorder?.observe();
    const [allSteps, causalSteps] = [recorder?.steps ?? [], causalSlice(recorder?.steps ?? [])];
    expect(formatStory(allSteps, { members: 2 })).toContain('Member 2 (idle) prints `I am 2`');
    expect(formatStory(causalSteps, { members: 2 }).match(/I am \d/g)).toEqual(['I am 1']);
  });
});

describe('a program that exposes its state and marks coverage points', () => {
  const GOSSIP = `
    import { createServer } from 'node:http';
    const { MEMBER = '1', FORGETS, REAL } = process.env;
    const known = new Set([MEMBER]);
    globalThis.polder?.expose(() => [...known].sort());
    globalThis.polder?.reached('a start');
    if (REAL) process.exit(console.log(typeof globalThis.polder));
    createServer(({ url }, response) => {
      if (MEMBER !== FORGETS) known.add(url.slice(1));
      response.end();
    }).listen(80);
    setTimeout(() => fetch('http://member-' + (3 - MEMBER) + '/' + MEMBER), 10);`;

  const createGossipScenario = async (options: Partial<ProgramOptions<string[]>>) =>
    (
      await createScenario<string[]>(GOSSIP, {
        members: 2,
        settled: ([a, b]) => (`${a}` === `${b}` ? null : `member 1 knows ${a}, and member 2 ${b}`),
        ...options,
      })
    ).eventually('all agree', { withinUs: seconds(1) });

  it('is checked for convergence, and its final state is passed to each check', async () => {
    const observedStates: unknown[] = [];
    const recordingCheck = check('Looking', (_history, _model, states) => {
      observedStates.push(states);
      return { result: 'valid', sentence: '' };
    });
    expect((await play((await createGossipScenario({})).check(recordingCheck), 1)).violation).toBeNull();
    expect(JSON.stringify(observedStates.at(-1))).toBe('[["1","2"],["1","2"]]');
    const { violation } = await play(await createGossipScenario({ env: () => ({ FORGETS: '2' }) }), 1);
    expect(violation?.sentence).toContain('member 1 knows 1,2, and member 2 2');
  });

  it('violates an invariant at the step that changes the state', async () => {
    const always = [{ name: 'Alone', holds: ([a]: readonly (string[] | null)[]) => a?.length !== 2 || 'two' }];
    expect(await findFailureReport(await createGossipScenario({ always }))).toMatch(
      /receives GET \/2 from member 2, adds "2" to its state/,
    );
  });

  it('a multi-seed run reports the coverage points that were never reached', async () => {
    const withCoverage = (await createGossipScenario({}))
      .sometimes('start', hasOccurred('a start'))
      .sometimes('end', hasOccurred('an end'));
    const report = await run(withCoverage, { seeds: 2 });
    expect([report.counts, unreachedConditions(report)]).toEqual([{ 'a start': 4 }, ['end']]);
  });

  it('fails if it marks too many distinct coverage points', async () => {
    const { violation } = await play(await createScenario('for (let i = 0; i < 201; i++) polder.reached("n" + i);'), 1);
    expect(violation?.sentence).toContain('a run marks at most 200 coverage points');
  });

  it('runs in real Node', () => {
    const options = { env: { REAL: '1' }, encoding: 'utf8', timeout: 60_000 } as const;
    expect(execFileSync(process.execPath, ['--input-type=module', '-e', GOSSIP], options)).toBe('undefined\n');
  });
});
