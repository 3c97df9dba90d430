/**
 * Runs `polder maelstrom` with real node processes. The example nodes must pass, and the deliberately broken nodes must
 * fail.
 */
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { createInterface } from 'node:readline';
import { fileURLToPath } from 'node:url';
import { temporaryDirectory } from '@polder/test-support/directories';
import { describe, expect, test } from 'vitest';
import { runProgram } from '../program.ts';
import { resolveProgram } from './node-process.ts';
import type { Report } from './report.ts';

const resolvePath = (relative: string): string => fileURLToPath(new URL(relative, import.meta.url));
const example = (name: string): string => resolvePath(`../../../../examples/maelstrom/${name}.ts`);
const BROKEN_NODE = fileURLToPath(new URL('../../test/maelstrom/broken-node.ts', import.meta.url));
const MAX_TIME_FACTOR = 32;
const PARTITIONS = ['--nemesis', 'partition', '--nemesis-interval', '0.2'];

interface Run {
  readonly code: number;
  readonly report: Report;
  readonly reasons: string;
}

async function run(workload: string, file: string, flags: string): Promise<Run> {
  let out = '';
  const terminal = {
    data: (text: string) => {
      out += text;
    },
    bytes: () => undefined,
    progress: () => undefined,
    style: (_style: string, text: string) => text,
  };
  const args = [
    'maelstrom',
    '--json',
    '-w',
    workload,
    '--bin',
    file,
    ...flags.split(' ').filter((flag) => flag !== ''),
  ];
  const code = await runProgram(args, terminal);
  const report = JSON.parse(out) as Report;
  return { code, report, reasons: report.reasons.join('\n') };
}

/**
 * Repeats a run until `isDone` accepts it, doubling the time limit each time. On a busy machine, a short run may miss
 * the expected event.
 */
async function runUntil(isDone: (run: Run) => boolean, workload: string, file: string, flags: string): Promise<Run> {
  let lastRun = await run(workload, file, flags);
  for (let factor = 2; factor <= MAX_TIME_FACTOR && !isDone(lastRun); factor *= 2) {
    const scaleTimeLimit = (_: string, seconds: string): string => `--time-limit ${Number(seconds) * factor}`;
    lastRun = await run(workload, file, flags.replace(/--time-limit (\S+)/, scaleTimeLimit));
  }
  return lastRun;
}

/** Expects a valid run, retrying as `runUntil` does. An undecided run is retried, but an invalid run fails the test. */
async function expectValid(
  workload: string,
  file: string,
  flags: string,
  hasExpectedEvent: (report: Report) => boolean = () => true,
): Promise<Report> {
  const isFinished = ({ report }: Run): boolean =>
    report.result === 'invalid' || (report.result === 'valid' && hasExpectedEvent(report));
  const { code, report } = await runUntil(isFinished, workload, file, flags);
  expect(report.reasons).toEqual([]);
  expect(report.result).toBe('valid');
  expect(code).toBe(0);
  return report;
}

async function expectCaught(workload: string, bug: string, flags: string, message: string): Promise<Run> {
  const isCaught = ({ report }: Run): boolean => report.result === 'invalid';
  const lastRun = await runUntil(isCaught, workload, BROKEN_NODE, `${flags} -- ${bug}`);
  expect(lastRun.reasons).toContain(message);
  expect(lastRun.report.result).toBe('invalid');
  expect(lastRun.code).toBe(1);
  return lastRun;
}

// The runs are mostly idle, so they run concurrently.
describe.concurrent('the example nodes pass the Gossip Glomers challenges', () => {
  test('1: echo', async () => {
    const hasEchoes = ({ operations }: Report): boolean => (operations['echo']?.ok ?? 0) > 2;
    const report = await expectValid('echo', example('echo'), '--node-count 1 --time-limit 0.5 --rate 100', hasEchoes);
    expect(hasEchoes(report)).toBe(true);
  });

  test('2: unique ids, totally available under partitions', async () => {
    const flags = `--node-count 3 --time-limit 0.8 --rate 500 --availability total ${PARTITIONS.join(' ')}`;
    const report = await expectValid('unique-ids', example('unique-ids'), flags);
    expect(report.availability).toBe(1);
  });

  test('3a to 3c: broadcast on one node and on five, and through partitions', async () => {
    await expectValid('broadcast', example('broadcast'), '--node-count 1 --time-limit 0.3 --rate 50');
    const flags = `--node-count 5 --time-limit 1.2 --rate 60 ${PARTITIONS.join(' ')}`;
    const hasLostMessages = ({ messages }: Report): boolean => messages.lostToPartitions > 0;
    expect(hasLostMessages(await expectValid('broadcast', example('broadcast'), flags, hasLostMessages))).toBe(true);
  });

  test('3d and 3e: broadcast to 25 nodes with few messages', async () => {
    const flags = '--node-count 25 --time-limit 1.5 --rate 100 --latency 100';
    // Nodes retransmit after a second without an acknowledgement, so a busy machine sees more messages.
    const hasFewMessages = ({ messages }: Report): boolean => (messages.serversPerOperation ?? 30) < 30;
    expect(hasFewMessages(await expectValid('broadcast', example('broadcast'), flags, hasFewMessages))).toBe(true);
  });

  test('4: a grow-only counter and a PN-counter over seq-kv', async () => {
    const flags = `--node-count 3 --time-limit 0.8 --rate 100 ${PARTITIONS.join(' ')}`;
    await expectValid('g-counter', example('counter'), flags);
    await expectValid('pn-counter', example('counter'), '--node-count 2 --time-limit 0.3 --rate 100');
  });

  test('5: Kafka-style logs on top of lin-kv', async () => {
    const flags = '--node-count 2 --concurrency 2n --time-limit 0.8 --rate 300';
    const report = await expectValid('kafka', example('kafka'), flags);
    expect(report.figures['anomalies']).toEqual({});
  });

  test('6: transactions, totally available and read committed under partitions', async () => {
    const flags = `--node-count 2 --concurrency 2n --time-limit 0.8 --rate 500 --availability total ${PARTITIONS.join(' ')}`;
    await expectValid('txn-rw-register', example('transactions'), flags);
  });

  test('extra workloads: list-append transactions, a grow-only set, and a linearizable store', async () => {
    await expectValid('txn-list-append', example('list-append'), '--node-count 2 --time-limit 0.4 --rate 100');
    await expectValid('g-set', example('g-set'), `--node-count 3 --time-limit 0.5 --rate 60 ${PARTITIONS.join(' ')}`);
    await expectValid('lin-kv', example('lin-kv'), '--node-count 2 --concurrency 3n --time-limit 0.5 --rate 200');
  });
});

describe.concurrent('detects the bugs of broken nodes', () => {
  test('an echo with a changed payload is detected', () =>
    expectCaught('echo', 'changes-echo', '--node-count 1 --time-limit 0.5 --rate 100', 'and echoed'));

  test('duplicate IDs from two nodes are detected', () =>
    expectCaught(
      'unique-ids',
      'repeats-ids',
      '--node-count 2 --time-limit 0.3 --rate 200',
      'was generated 2 times, by n',
    ));

  test('a broadcast without retransmission loses messages in a partition', async () => {
    const flags = `--node-count 5 --time-limit 1 --rate 200 --recovery 0.3 ${PARTITIONS.join(' ')}`;
    const { report } = await expectCaught('broadcast', 'gossips-once', flags, 'known elements are lost');
    expect(report.messages.lostToPartitions).toBeGreaterThan(0);
  });

  test('a store that serves stale reads is not linearizable', async () => {
    const flags = '--node-count 2 --concurrency 3n --time-limit 0.6 --rate 300 -- seq-kv';
    const lastRun = await runUntil(({ code }) => code === 1, 'lin-kv', example('lin-kv'), flags);
    expect(lastRun.reasons).toMatch(/at key "\d+"/);
    expect(lastRun.code).toBe(1);
  });

  test('counters that never merge are detected', () => {
    const flags = '--node-count 2 --time-limit 0.3 --rate 100 --recovery 0.1';
    return expectCaught('g-counter', 'unreplicated-counter', flags, 'as the final value; expected');
  });

  test('log offsets that each node assigns independently are detected', () => {
    const flags = '--node-count 2 --time-limit 0.4 --rate 200 --recovery 0.1';
    return expectCaught('kafka', 'unreplicated-log', flags, 'inconsistent-offsets');
  });

  test('visible writes of an aborted transaction are detected as G1a', () => {
    const flags = '--node-count 1 --concurrency 2 --time-limit 0.4 --rate 200';
    return expectCaught('txn-rw-register', 'keeps-aborted-writes', flags, 'G1a');
  });
});

describe.concurrent('a protocol violation is reported with the node’s name and the expected behaviour', () => {
  test.each([
    ['prints-to-stdout', 'n1 wrote line 2, which is not JSON; expected one message'],
    ['writes-latin1', 'n1 wrote line 2, which is not UTF-8'],
    ['crashes', 'n1 exited with exit code 7'],
    ['crashes', 'the disk is on fire'],
    ['wrong-reply-type', 'expected the type "echo_ok" or "error"'],
    ['sends-to-unknown-node', 'n1 sent hello to "n99", which does not exist'],
  ])('%s', async (bug, message) => {
    await expectCaught('echo', bug, '--node-count 1 --time-limit 5 --rate 100', message);
  });

  test('a hanging node gives an unknown result, and is reported as silent', async () => {
    const flags = '--node-count 1 --time-limit 0.3 --rate 50 --timeout 100 -- hangs';
    const hasTimeouts = ({ report: { errors } }: Run): boolean => (errors['0 timeout'] ?? 0) > 0;
    const { code, report, reasons } = await runUntil(hasTimeouts, 'echo', BROKEN_NODE, flags);
    expect(code).toBe(2);
    expect(reasons).toMatch(/n1 answered none of its \d+ requests: it hangs/);
    expect(report.operations['echo']?.ok).toBe(0);
    expect(report.errors['0 timeout']).toBeGreaterThan(0);
  });
});

test('--log-dir keeps history, messages, results and stderr', async () => {
  const directory = temporaryDirectory();
  const flags = `--node-count 1 --time-limit 0.2 --rate 50 --log-dir ${directory} -- prints-pid`;
  await runUntil(({ code }) => code === 0, 'echo', BROKEN_NODE, flags);
  const readLines = (name: string): string[] => readFileSync(join(directory, name), 'utf8').trim().split('\n');
  expect(readLines('history.jsonl')[0]).toContain('"type":"invoke","f":"echo"');
  expect(readLines('messages.jsonl').some((line) => line.includes('"event":"receive"'))).toBe(true);
  expect(readLines(join('node-logs', 'n1.log'))[0]).toMatch(/^pid \d+$/);
  expect((JSON.parse(readLines('results.json').join('\n')) as Report).result).toBe('valid');
});

test('an example node exits when its stdin closes, so it cannot outlive a killed runner', async () => {
  const { command, args } = resolveProgram(example('broadcast'), []);
  const node = spawn(command, args, { stdio: ['pipe', 'pipe', 'ignore'] });
  const body = { type: 'init', msg_id: 1, node_id: 'n1', node_ids: ['n1'] };
  node.stdin.write(`${JSON.stringify({ src: 'c0', dest: 'n1', body })}\n`);
  const [response] = (await once(node.stdout, 'data')) as [Buffer];
  expect(response.toString()).toContain('init_ok');
  node.stdin.end();
  expect(await once(node, 'exit')).toEqual([0, null]);
});

test('Ctrl-C stops the nodes and prints the results so far', async () => {
  const command = resolvePath('../../bin/polder.js');
  const flags = ['--node-count', '1', '--time-limit', '60', '--rate', '200', '--log-stderr', '--json'];
  const child = spawn(
    process.execPath,
    [command, 'maelstrom', '-w', 'echo', '--bin', BROKEN_NODE, ...flags, '--', 'prints-pid'],
    { stdio: ['ignore', 'pipe', 'pipe'] },
  );
  const closed = once(child, 'close');
  let out = '';
  child.stdout.on('data', (chunk: Buffer) => {
    out += chunk.toString();
  });
  let pid = 0;
  for await (const line of createInterface({ input: child.stderr })) {
    pid = Number(/pid (\d+)/.exec(line)?.[1] ?? pid);
    if (line.includes('clients start')) child.kill('SIGINT');
  }
  const [code] = (await closed) as [number | null];
  expect(code).toBe(2);
  const report = JSON.parse(out) as Report;
  expect(report.reasons).toContain('interrupted before the end');
  expect(pid).toBeGreaterThan(0);
  expect(() => process.kill(pid, 0)).toThrow('ESRCH');
});
