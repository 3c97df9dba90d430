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
/**
 * Exports that do not validate their arguments. Most take no arguments or accept any value. `copyFetchArguments`
 * coerces its arguments as `fetch` does.
 */
const UNVALIDATED_EXPORTS = new Set([
  'registry',
  'Registry',
  'isResilienceError',
  'ResilienceError',
  'copyFetchArguments',
]);
const FUNCTIONS = Object.keys(ENTRY_POINTS).filter(
  (name) => typeof ENTRY_POINTS[name] === 'function' && !UNVALIDATED_EXPORTS.has(name),
);
const MISCONFIGURED = { code: 'MISCONFIGURED', message: expect.stringMatching(/Usage: |\. (Use|Set|Pass) /) };

function callExport(name: string, ...args: unknown[]): unknown {
  const exportedFunction = ENTRY_POINTS[name] as () => unknown;
  return /^[A-Z]/.test(name)
    ? Reflect.construct(exportedFunction, args)
    : Reflect.apply(exportedFunction, undefined, args);
}

test.each(FUNCTIONS)('%s rejects invalid arguments with a usage hint', (name) => {
  for (const input of [null, true, [], { unknown: 1 }, 'five']) {
    expect(() => callExport(name, input, input), JSON.stringify(input)).toThrow(expect.objectContaining(MISCONFIGURED));
  }
});

const CALLABLE_WITHOUT_ARGUMENTS =
  /^(retry|retryBudget|RetryBudget|coalesce|staleCache|adaptiveLimit|throttle|[tT]elemetry|VirtualPlatform)$/;

test.each(FUNCTIONS.filter((name) => !CALLABLE_WITHOUT_ARGUMENTS.test(name)))(
  '%s rejects a call without arguments',
  (name) => {
    expect(() => callExport(name)).toThrow(expect.objectContaining(MISCONFIGURED));
  },
);

const invalid = (value: unknown): never => value as never;
const usersService = main.service('users');
const work = (): number => 1;

test.each<[string, () => unknown]>([
  ['a promise as the work function', () => main.retry().run(invalid(Promise.resolve()))],
  ['a missing work function', () => usersService.run(invalid(undefined))],
  ['a signal as options', () => usersService.run(work, invalid(new AbortController().signal))],
  ['a key as options', () => main.coalesce().run(work, invalid('key'))],
  ['an object as key', () => main.coalesce().run(work, { key: invalid({ id: 1 }) })],
  ['a string as priority', () => usersService.run(work, { priority: invalid('high') })],
  ['a signal as parent', () => usersService.run(work, { parent: invalid(new AbortController().signal) })],
  ['a string as a call’s idempotent option', () => usersService.run(work, { idempotent: invalid('false') })],
  ['a string as a request’s idempotent option', () => usersService.fetch('/', { idempotent: invalid('false') })],
  ['a string as a policy’s idempotent option', () => main.retry({ idempotent: invalid('false') })],
  ['an async predicate for retry', () => main.retry({ on: invalid(async () => false) })],
  ['an async retryAfter', () => main.retry({ retryAfter: invalid(async () => 1) })],
  ['an async predicate for breaker', () => main.breaker({ consecutiveFailures: 2, on: invalid(async () => false) })],
  ['an async predicate for fallback', () => main.fallback(work, { on: invalid(async () => false) })],
  ['false as a budget', () => main.retry({ budget: invalid(false) })],
  ['a platform as runtime', () => main.retry({ runtime: invalid(new testing.VirtualPlatform()) })],
  ['an event name as listener', () => usersService.subscribe(invalid('retry'))],
  ['an error as outcome', () => main.isTransient(invalid(new Error('HTTP 503')))],
  ['a failed response as outcome', () => main.retryAfterOf(invalid(new Response('', { status: 503 })))],
  ['a successful response as outcome', () => main.isTargetFailure(invalid(new Response()))],
  ['a pipeline as registry', () => prometheusText(invalid(usersService))],
  ['a malformed duration', () => new testing.VirtualPlatform().advance(invalid('5 seconds'))],
  ['a fleet without policies', () => fleet.simulateFleet(invalid(fleet.BROWNOUT))],
])('rejects %s', async (_, misuse) => {
  await expect((async () => await misuse())()).rejects.toMatchObject(MISCONFIGURED);
});

test('a breaker treats any truthy result of `on` as a failure, as retry does', async () => {
  const circuit = main.breaker({ consecutiveFailures: 1, on: invalid((outcome: { error?: Error }) => outcome.error) });
  await circuit.tryRun(() => Promise.reject(new Error('down')));
  await expect(circuit.run(work)).rejects.toMatchObject({ code: 'CIRCUIT_OPEN' });
});
