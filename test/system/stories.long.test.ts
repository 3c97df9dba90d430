/**
 * Tests failure reports, which the code calls stories. Each service in test/services has one bug. The simulator must
 * find the bug, and its report must cite the faulty source line.
 */
import { cp, readFile, rm, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { check, crash, directWorkload, StoryRecorder, scenario, seconds } from '@polder/core/simulation';
import { sampleCases, seedCount } from '@polder/test-support/seeds';
import { root } from '@polder/test-support/tree';
import { play, program, run } from '@polder/testing';
import { afterAll, describe, expect, test } from 'vitest';
import { call, invalid, VALID } from '../services/scenario-parts.ts';
import {
  type AnyScenario,
  type Bug,
  expectBugReported,
  expectCitesLine,
  findFirstFailureReport,
  loadScenario,
} from './stories.test-support.ts';

const BUGS: readonly Bug[] = [
  ['a lost update', 'baskets', 'const basket = await load(', /For p\d+, member 1 (?:reads|finds no file) /],
  ['a double execution', 'checkout', 'await charge(order', /TimeoutError.* sends POST \/charges `{"reference"/],
  ['a split brain', 'mailer', 'misses >= 3', /gets no answer .* changes role from "standby" to "active"/],
  ['a stale read', 'profiles', 'for (const host of others)', /answers with 204 .* sends PUT \/copies\/u1 .*arrive/],
  ['a missing sync', 'invoices', 'await writeFile(', /numbers\.json held `{"last":\d+}`.* was not synced/],
  ['a timer race', 'rooms', 'setTimeout(', /For p\d+, member 1 is woken by its timer of 300 ms/],
  ['a torn line', 'audit', 'JSON.parse(line)', /reads `.*` from audit\.jsonl .* throws `SyntaxError/],
  ['an endless retry', 'shipping', 'await announce(', /gets 409 `known parcel`.* The same \d+ more times/],
];

test.each(sampleCases(BUGS, 2))('the failure report for %s cites the faulty source line', (...bug) =>
  expectBugReported(bug),
);

test.each(sampleCases(BUGS, 2))(
  'recording the failure report for %s does not change the run',
  async (_name, service) => {
    const serviceScenario = await loadScenario(service);
    expect(await play(serviceScenario, 2, { onBegin: (startedRun) => new StoryRecorder(startedRun) })).toEqual(
      await play(serviceScenario, 2),
    );
  },
);

test('a failure report quotes a multi-line call in full', async () => {
  expect(await findFirstFailureReport(await loadScenario('checkout'), 1)).toMatch(
    /return fetch\(.*\n.*method.*\n.*\n.*randomUUID/,
  );
});

describe('an Express service that knows nothing of the simulator', () => {
  const originalDirectory = join(root, 'test/services/library');
  const modifiedDirectory = join(root, 'test/dist/library');
  afterAll(() => rm(modifiedDirectory, { recursive: true, force: true }));

  const lentOnceCheck = check('Once', (history) => {
    const lentBooks = history.filter(({ type }) => type === 'ok').map(({ key }) => key);
    const duplicate = lentBooks.find((book, i) => lentBooks.indexOf(book) < i);
    return duplicate === undefined ? VALID : invalid(`${duplicate} is lent twice`);
  });

  async function createLendingScenario(directory: string): Promise<AnyScenario> {
    const replicas = await program(join(directory, 'server.cjs'), {
      members: 1,
      operation: async ({ key, value }, client) => {
        const { status } = await call(client, 'POST /loans', { book: key, reader: value });
        return status === 201 ? value : client.fail(status);
      },
    });
    const loans = directWorkload('loans', 'none', ({ fresh }) => {
      const reader = fresh();
      return { f: 'borrow', key: `book-${reader >> 3}`, value: reader };
    });
    const baseScenario = scenario({ replicas, faultPhaseUs: seconds(1), thinkUs: 50_000 })
      .workload(loans)
      .faults(crash());
    return baseScenario.check(lentOnceCheck) as unknown as AnyScenario;
  }

  test('violates no invariant when unmodified', async () => {
    const seeds = seedCount({ sample: 5, full: 20 });
    expect((await run(await createLendingScenario(originalDirectory), { seeds })).violations).toEqual([]);
  });

  test('the failure report cites the line from which an `await` was removed', async () => {
    await cp(originalDirectory, modifiedDirectory, { recursive: true });
    const routes = join(modifiedDirectory, 'routes.cjs');
    await writeFile(routes, (await readFile(routes, 'utf8')).replace('await store.save(', 'store.save('));
    const story = await findFirstFailureReport(await createLendingScenario(modifiedDirectory));
    expectCitesLine(story, routes, 'store.save(', /writes .* to loans\.json/);
  });
});
