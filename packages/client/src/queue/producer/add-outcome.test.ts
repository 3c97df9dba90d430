import { failureOf } from '@polder/test-support/failure';
import { expect, onTestFinished, test } from 'vitest';
import { VirtualClock } from '../../../test/virtual-clock.ts';
import { VirtualServer } from '../../../test/virtual-server.ts';
import { withRecipes } from '../../connect/with-recipes.ts';
import { ClientError } from '../../support/error.ts';
import { embeddedStore } from '../../transport/in-process/in-process.ts';

const RESPONSE_LOST = new ClientError('Unknown', 'unknown', 'The response was lost.');
const NO_LEADER = new ClientError('NoLeader', 'notApplied', 'The member has no leader.');
const LEASE_LOST = new ClientError('LeaseLost', 'notApplied', 'The lease has expired.');
const NO_SPACE = new ClientError('NoSpace', 'notApplied', 'The disk is full.');

test.each([
  { errors: [NO_LEADER, NO_SPACE], outcome: 'notApplied', waiting: 0 },
  { errors: [RESPONSE_LOST, NO_SPACE], outcome: 'unknown', waiting: 1 },
  { errors: [RESPONSE_LOST, LEASE_LOST, NO_SPACE], outcome: 'unknown', waiting: 1 },
])('Q1: a rejected add has the outcome $outcome if $waiting jobs were stored', async ({ errors, outcome, waiting }) => {
  const clock = new VirtualClock();
  onTestFinished(() => clock.stop());
  const basicStore = embeddedStore(new VirtualServer(clock).connect(), { clock });
  const txn = basicStore.txn.bind(basicStore);
  const remainingErrors = [...errors];
  basicStore.txn = async (...input) => {
    const error = remainingErrors.shift();
    if (error === undefined) return txn(...input);
    if (error === RESPONSE_LOST) await txn(...input);
    throw error;
  };
  const queue = withRecipes(basicStore, clock).queue('mail');
  expect(await failureOf(queue.add('hello'))).toMatchObject({ code: 'NoSpace', outcome });
  expect(await queue.status()).toMatchObject({ waiting });
});

test.each([false, true])('an add without a response rejects on abort and on timeout (replace: %s)', async (replace) => {
  const clock = new VirtualClock();
  onTestFinished(() => clock.stop());
  const basicStore = embeddedStore(new VirtualServer(clock).connect(), { clock });
  basicStore.txn = () => Promise.reject(RESPONSE_LOST);
  const queue = withRecipes(basicStore, clock).queue('mail');
  const abortController = new AbortController();
  void clock.sleep(1_000).then(() => abortController.abort());
  const measureFailedAdd = async (limits: object) => {
    const startedMs = clock.monotonicMs();
    const { code, outcome } = await failureOf(queue.add('hello', { id: 'a', replace, ...limits }));
    return [code, outcome, Math.round((clock.monotonicMs() - startedMs) / 1_000)];
  };
  expect(
    await Promise.all([measureFailedAdd({ timeout: '20s' }), measureFailedAdd({ signal: abortController.signal })]),
  ).toEqual([
    ['Timeout', 'unknown', 20],
    ['Aborted', 'unknown', 1],
  ]);
  expect(await measureFailedAdd({ signal: abortController.signal })).toEqual(['Aborted', 'notApplied', 0]);
});
