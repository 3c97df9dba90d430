/** Checks that the code samples in the API guides compile and run against members and servers on loopback. */

import { readFile } from 'node:fs/promises';
import { freePort, loopbackMembers } from '@polder/test-support/ports';
import { expect, it } from 'vitest';
import { readSamples, runSamples } from './run-samples.test-support.ts';

/** Code that starts a web server at `address`. The server's first response is a 503. */
const SERVER_PRELUDE = `
import { createServer } from 'node:http';
let requests = 0;
const server = createServer((_, response) => response.writeHead(requests++ === 0 ? 503 : 200).end());
await new Promise<void>((resolve) => server.listen(0, '127.0.0.1', resolve));
const address = '127.0.0.1:' + (server.address() as { port: number }).port;
`;

/** Definitions that the samples assume. `signal` aborts after 3 s, because some samples never end. */
const CLIENT_PRELUDE = `
import { inProcess, key, put, type RemoteStore } from '@polder/client';
import { connect } from '@polder/client';
import { type MemberOptions, startMember } from '@polder/server';

const id = 'one';
const rows = [{ sku: 'a', price: 1 }, { sku: 'b', price: 2 }];
const parseLimits = (json: unknown) => json as { perSecond: number };
const until = (signal: AbortSignal) => new Promise<void>((resolve) => signal.addEventListener('abort', () => resolve()));
const uploadIndex = async ({ fence }: { signal: AbortSignal; fence: number }) => console.log('fence', fence > 0);
const runCron = async (signal: AbortSignal) => { console.log('leads'); await until(signal); };
const chargeCard = async ({ order }: { order?: string; cents?: number }, _: object) => (console.log('charged', order), true);

async function start(options: MemberOptions) {
  await startMember(options);
  return ['127.0.0.1:' + options.members?.[0]?.clientPort];
}

async function sample(work: (store: RemoteStore, signal: AbortSignal) => Promise<void>) {
  const store = await connect(endpoints, { timeout: '60s' });
  const controller = new AbortController();
  setTimeout(() => controller.abort(), 3_000);
  await store.put('accounts/ann', '10');
  await store.register('api', 'other', { address });
  const ended = work(store, controller.signal).catch((error: unknown) => {
    if (!controller.signal.aborted) throw error;
  });
  await Promise.race([ended, until(controller.signal)]);
  await store.close();
  await ended;
}
`;

/** Returns an expression that starts a single-member cluster and evaluates to its endpoints. */
async function buildClusterExpression(name: string): Promise<string> {
  const options = { name: 'm1', cluster: name, members: await loopbackMembers(1), dataDirectory: name };
  return `await start(${JSON.stringify(options)})`;
}

async function runWithStore(
  name: string,
  prelude: string,
  samples: readonly string[],
  files = {},
): Promise<readonly string[]> {
  const calls = samples.map((code) => `await sample(async (store, signal) => {\nvoid store, signal;\n${code}});\n`);
  const endpoints = `const endpoints = ${await buildClusterExpression('first')};`;
  return runSamples(name, [SERVER_PRELUDE, CLIENT_PRELUDE, endpoints, prelude, ...calls].join('\n'), files);
}

it('the samples in the guides to the store, locks and services compile and behave as documented', async () => {
  const pages = [
    'guides/store',
    'reference/client',
    'guides/locks',
    'guides/service-discovery',
    'guides/testing-with-a-cluster',
  ];
  const samples = (await readSamples(...pages)).map((code) =>
    code
      .replace(/\['10\.0\.0\.1:2379'.*?\]/, 'endpoints')
      .replace("'http://10.0.0.1:2379'", "'http://' + endpoints[0]")
      .replace('instanceof ClientError) ||', 'instanceof PermitError) ||')
      .replace('await using store', 'await using mine'),
  );
  expect(samples).toHaveLength(15);
  const prelude = `import { ClientError as PermitError } from '@polder/client';
requests++; const tenant = 'ann'; declare const response: import('node:http').ServerResponse;
const [clusterA, clusterB] = [${await buildClusterExpression('a')}, ${await buildClusterExpression('b')}];`;
  const outputLines = await runWithStore('client', prelude, samples);
  for (const line of ['nothing yet', 'fence true', 'leads', '100', 'changed 200', '200', 'null'])
    expect(outputLines).toContain(line);
  expect(outputLines).toContainEqual(expect.stringMatching(/^services 127\.0\.0\.1:\d+,127\.0\.0\.1:\d+$/));
});

it('the samples for queues and schedules compile and behave as documented', async () => {
  // The second sample has its own test, outbox.long.test.ts.
  const [jobsSample = '', , rateLimitSample = '', renderSample, poolSample, scheduleSample = '', ...others] =
    await readSamples('guides/queues', 'guides/schedules');
  const [pageSample = '', metricsSample = '', ...rest] = await readSamples('operations/queue-page');
  expect([...others, ...rest]).toEqual([]);
  const port = await freePort();
  const prelude = `
import express from 'express';
const app = express();
app.listen(${port}, '127.0.0.1');
const userOf = async ({ headers }: { headers: object }) => ('cookie' in headers ? { isOperator: false } : null);
const status = async (headers = {}) => (await fetch('http://127.0.0.1:${port}/admin/queues/', { headers })).status;`;
  const outputLines = await runWithStore(
    'queues',
    prelude,
    [
      jobsSample,
      "console.log('order', (await store.get('orders/A-17')).entry?.text);",
      `await store.queue('reports').add({ pages: 2 }, { id: 'r' });\n${poolSample}`,
      "console.log((await store.get('reports/r')).entry?.text);",
      rateLimitSample,
      scheduleSample,
      scheduleSample.replace('30 8 * * MON-FRI', '* * * * * *'),
      `${pageSample}console.log('page', await status(), await status({ cookie: 'ann' }));`,
      `await store.queue('mail').add('hello');\n${metricsSample}`,
    ],
    { 'render.ts': renderSample },
  );
  for (const line of [
    'charged A-17',
    'order paid',
    'page page ',
    'leads',
    'page 403 200',
    'polder_queue_waiting_jobs{queue="mail"} 1',
  ])
    expect(outputLines).toContain(line);
});

it('the samples for workflows compile and behave as documented', async () => {
  const [reminderSample = '', ...others] = await readSamples('guides/workflows');
  expect(others).toEqual([]);
  // Each complete program is followed by its output.
  const guide = await readFile(new URL('../../docs/guides/workflows.md', import.meta.url), 'utf8');
  const blocks = [...guide.matchAll(/^```\w*\n(.*?)^```/gms)].map(([, code = '']) => code);
  const address = "['127.0.0.1:2379']";
  const programs = blocks.filter((code) => code.includes(address));
  expect(programs).toHaveLength(3);
  const files = programs.map((code, index) => [`${index}.js`, code.replace(address, 'process.env.POLDER.split(",")')]);
  const prelude = `process.env['POLDER'] = (${await buildClusterExpression('workflows')}).join();
  for (const index of [0, 1, 2]) await import(\`./\${index}.js\`);`;
  const samples = [
    `await store.queue('reviews').add(0, { id: 'R', keepResult: '1h' });
    ${reminderSample.replace("'7d'", "'1s'").replace("'2d'", '100')}`,
    "console.log('review', await store.queue('reviews').result('R'));",
  ];
  const outputLines = await runWithStore('workflows', prelude, samples, Object.fromEntries(files));
  const documented = programs.flatMap((code) => blocks[blocks.indexOf(code) + 1]?.trim().split('\n') ?? []);
  const expected = [...documented, 'please review R', 'review expired'];
  expect(outputLines.filter((line) => expected.includes(line))).toEqual(expected);
});

it('the code fragments in docs/guides/embedding.md compile and behave as documented', async () => {
  const [counterSample = '', ...rest] = await readSamples('guides/embedding');
  const ports = [await freePort(), await freePort(), await freePort(), await freePort()];
  const [
    membersSample = '',
    readsSample,
    applySample,
    ,
    storeSample,
    sessionSample,
    membershipChange,
    backupSample,
    ...others
  ] = rest.map((code) =>
    code
      .replaceAll(
        /'10\.0\.0\.(\d)', peerPort: 7001/g,
        (_, hostNumber) => `'127.0.0.1', peerPort: ${ports[Number(hostNumber) - 1]}`,
      )
      .replaceAll('/var/lib/', 'data-')
      .replaceAll('/backups/', 'backup-'),
  );
  expect(others).toEqual([]);
  const [optionsCode, startCode] = membersSample.split(/(?=const counter)/);
  const outputLines = await runSamples(
    'embedding',
    `
import { inProcess, key, put } from '@polder/client';
import { type ApplyContext, restoreReplicated, startMember, startReplicated } from '@polder/server';
${/^class Counter.*?^\}/ms.exec(counterSample)?.[0]}
const stateMachine = () => new Counter();
${optionsCode}
const others = ['b', 'c'].map((name) => startReplicated({ name, members, stateMachine, dataDirectory: null }));
${startCode}
await Promise.all(others);
${readsSample}
console.log('reads', total, now, perhapsOld);
{ ${sessionSample} }
const four = { name: 'd', id: 4, peerHost: '127.0.0.1', peerPort: ${ports[3]} };
await startReplicated({ name: 'd', members: [four], join: true, stateMachine, dataDirectory: null });
${membershipChange}
console.log('members', counter.membership.list().map(({ name }) => name).join());
${backupSample}
console.log('restored', await (await startReplicated({ name: 'a', dataDirectory: 'new/a', stateMachine })).read((total) => total));

class Doubler { #total = 0; ${applySample} snapshot() { return this.#total; } restore(total: number) { this.#total = total; } view() {} }
console.log('doubled', new Doubler().apply({ add: 3, double: true }, { index: 1, term: 1, version: 1 }));

const member = await startMember();
const signal = AbortSignal.timeout(3_000);
{ ${storeSample} }
`,
  );
  for (const line of ['reads 1 1 1', 'members a,b,d', 'restored 2', 'doubled 6', 'running'])
    expect(outputLines).toContain(line);
});

it('the samples for embedded registers and for SQLite backups behave as documented', async () => {
  const [registersSample] = await readSamples('reference/registers-api');
  const [seatsSample = '', , , backupSample = ''] = await readSamples('guides/sqlite');
  const outputLines = await runSamples(
    'stores',
    `
import { inProcess } from '@polder/client';
import { startMember } from '@polder/server';
import { restoreSqlite } from '@polder/server/sqlite';
const member = await startMember({ registers: { buckets: [{ prefix: 'carts/', admits: 'siblings' }] } });
const merge = (siblings: readonly unknown[]) => String(siblings.length);
${registersSample}
console.log('registers', entry?.text, (await member.registers.siblings('carts/a')).siblings.length);
${seatsSample.replace('await db.close();', backupSample.replaceAll('/backups/', 'backup-'))}
const restored = await replicatedSqlite({ name: 'a', dataDirectory: 'new/a' });
console.log('restored', await restored.read((sql) => sql.prepare('select customer from seats').get()?.['customer']));
`,
  );
  for (const line of ['registers v 1', 'restored ann']) expect(outputLines).toContain(line);
});

it('the samples in docs/guides/resilience.md retry after a 503 and poll until a job ends', async () => {
  const [fetchSample = '', pipelineSample = '', pollingSample = ''] = await readSamples('guides/resilience');
  const blocks = [fetchSample, pipelineSample].map((code) => {
    const loopbackSample = code.replace("'https://example.org/users'", "'http://' + address");
    return `{ requests = 0;\n${loopbackSample}console.log(response.status, requests); }`;
  });
  const query = 'const query = async (_: AbortSignal) => [];';
  const job =
    "const states = ['processing', 'processing', 'done']; const fetch = async (_: string) => new Response(states.shift());";
  const pollingBlock = `{ ${job}\n${pollingSample.replace(/^import .*|https:\/\/example.org/gm, '')}console.log(outcome.ok && outcome.value); }`;
  const outputLines = await runSamples('resilience', [SERVER_PRELUDE, query, ...blocks, pollingBlock].join('\n'));
  expect(outputLines).toEqual(['200 2', '200 2', 'done', '']);
});
