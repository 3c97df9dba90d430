import { expect, test } from 'vitest';
import * as cores from './cores.ts';
import * as fleet from './fleet/index.ts';
import * as main from './index.ts';
import * as openTelemetry from './telemetry/opentelemetry.ts';
import { prometheusText } from './telemetry/prometheus.ts';
import * as testing from './testing/index.ts';

const ENTRY_POINTS: Record<string, unknown> = {
  ...main,
  ...cores,
  ...fleet,
  ...testing,
  ...openTelemetry,
  prometheusText,
};
/** These take no arguments, or any. `copyFetchArguments` converts them as `fetch` does. */
const UNCHECKED = new Set(['registry', 'Registry', 'isResilienceError', 'ResilienceError', 'copyFetchArguments']);
const FUNCTIONS = Object.keys(ENTRY_POINTS).filter(
  (name) => typeof ENTRY_POINTS[name] === 'function' && !UNCHECKED.has(name),
);
const MISCONFIGURED = { code: 'MISCONFIGURED', message: expect.stringMatching(/Usage: |\. (Use|Set|Pass) /) };

function call(name: string, ...given: unknown[]): unknown {
  const entry = ENTRY_POINTS[name] as () => unknown;
  return /^[A-Z]/.test(name) ? Reflect.construct(entry, given) : Reflect.apply(entry, undefined, given);
}

test.each(FUNCTIONS)('%s rejects wrong arguments with its usage', (name) => {
  for (const wrong of [null, true, [], { unknown: 1 }, 'five']) {
    expect(() => call(name, wrong, wrong), JSON.stringify(wrong)).toThrow(expect.objectContaining(MISCONFIGURED));
  }
});

const OPTIONAL =
  /^(retry|retryBudget|RetryBudget|coalesce|staleCache|adaptiveLimit|throttle|[tT]elemetry|VirtualPlatform)$/;

test.each(FUNCTIONS.filter((name) => !OPTIONAL.test(name)))('%s rejects a call without arguments', (name) => {
  expect(() => call(name)).toThrow(expect.objectContaining(MISCONFIGURED));
});

const wrong = (value: unknown): never => value as never;
const users = main.service('users');
const work = (): number => 1;

test.each<[string, () => unknown]>([
  ['a promise as work', () => main.retry().run(wrong(Promise.resolve()))],
  ['no work', () => users.run(wrong(undefined))],
  ['a signal as options', () => users.run(work, wrong(new AbortController().signal))],
  ['a key as options', () => main.coalesce().run(work, wrong('key'))],
  ['an object as key', () => main.coalesce().run(work, { key: wrong({ id: 1 }) })],
  ['a string as priority', () => users.run(work, { priority: wrong('high') })],
  ['a signal as parent', () => users.run(work, { parent: wrong(new AbortController().signal) })],
  ['a string as idempotent of a call', () => users.run(work, { idempotent: wrong('false') })],
  ['a string as idempotent of a request', () => users.fetch('/', { idempotent: wrong('false') })],
  ['a string as idempotent of a policy', () => main.retry({ idempotent: wrong('false') })],
  ['an async predicate of retry', () => main.retry({ on: wrong(async () => false) })],
  ['an async retryAfter', () => main.retry({ retryAfter: wrong(async () => 1) })],
  ['an async predicate of breaker', () => main.breaker({ consecutiveFailures: 2, on: wrong(async () => false) })],
  ['an async predicate of fallback', () => main.fallback(work, { on: wrong(async () => false) })],
  ['false as a budget', () => main.retry({ budget: wrong(false) })],
  ['a platform as runtime', () => main.retry({ runtime: wrong(new testing.VirtualPlatform()) })],
  ['an event name as listener', () => users.subscribe(wrong('retry'))],
  ['an error as outcome', () => main.isTransient(wrong(new Error('HTTP 503')))],
  ['a failed response as outcome', () => main.retryAfterOf(wrong(new Response('', { status: 503 })))],
  ['a good response as outcome', () => main.isTargetFailure(wrong(new Response()))],
  ['a pipeline as registry', () => prometheusText(wrong(users))],
  ['a duration as milliseconds', () => new testing.VirtualPlatform().advance(wrong('5s'))],
  ['a fleet without policies', () => fleet.simulateFleet(wrong(fleet.BROWNOUT))],
])('rejects %s', async (_, misuse) => {
  await expect((async () => await misuse())()).rejects.toMatchObject(MISCONFIGURED);
});

test('a breaker counts any truthy result of its predicate, as retry does', async () => {
  const circuit = main.breaker({ consecutiveFailures: 1, on: wrong((outcome: { error?: Error }) => outcome.error) });
  await circuit.tryRun(() => Promise.reject(new Error('down')));
  await expect(circuit.run(work)).rejects.toMatchObject({ code: 'CIRCUIT_OPEN' });
});
