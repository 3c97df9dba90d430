import { type DurationUnit, parseDuration } from '../duration.ts';
import { type Outcome, ResilienceError } from './outcome.ts';

/** Milliseconds, or a string with units: `250`, `'250ms'`, `'5s'`, `'1.5m'`, `'1h30m'`, `'1d'`. */
export type Duration = number | `${number}${DurationUnit}` | `${number}${DurationUnit}${string}${DurationUnit}`;

/** What a platform's timer can wait: 2^31 - 1 ms. */
export const LONGEST_WAIT_MS = 2_147_483_647;

/** Milliseconds from 0 to about 24.8 days, or MISCONFIGURED naming the option. */
export function durationMs(duration: Duration, option: string): number {
  const ms = typeof duration === 'number' ? duration : parseDuration(duration);
  if (ms >= 0 && ms <= LONGEST_WAIT_MS) return ms;
  throw misconfigured(`${option} is ${shown(duration)}: give milliseconds or a text such as '5s', of at most 24 days`);
}

/** As durationMs, and more than nothing. */
export function positiveDurationMs(duration: Duration, option: string): number {
  const ms = durationMs(duration, option);
  if (ms > 0) return ms;
  throw misconfigured(`${option} is ${shown(duration)}: give more than 0 ms`);
}

/** A whole number of at least `least`, or MISCONFIGURED naming the option. */
export function wholeNumber(value: number, option: string, least: number): number {
  if (Number.isSafeInteger(value) && value >= least) return value;
  throw misconfigured(`${option} is ${shown(value)}: give a whole number of at least ${least}`);
}

/** A number within [least, most], or MISCONFIGURED naming the option. */
export function numberWithin(value: number, option: string, least: number, most: number): number {
  // A text compares like a number, but adding to it appends.
  if (typeof value === 'number' && value >= least && value <= most) return value;
  throw misconfigured(`${option} is ${shown(value)}: give a number from ${least} to ${most}`);
}

export function misconfigured(message: string): ResilienceError<'MISCONFIGURED'> {
  return new ResilienceError('MISCONFIGURED', message);
}

/** A wrong value for a message. Texts are quoted, so that '5' does not look like a number. */
export function shown(value: unknown): string {
  if (typeof value === 'string') return `'${value}'`;
  if (typeof value === 'function') return 'a function';
  if (Array.isArray(value)) return 'an array';
  return typeof value === 'object' && value !== null ? 'an object' : String(value);
}

/** All options of a policy, with their defaults. Undefined: there is none, or it depends on something. */
export type DefaultsOf<Options> = {
  readonly [Name in Exclude<keyof Options, 'name' | 'runtime'>]-?: Options[Name] | undefined;
};

type Defaulted<Defaults> = {
  [Name in keyof Defaults]: undefined extends Defaults[Name] ? never : Name;
}[keyof Defaults];

/** Options of which those with a default are always there. */
type Completed<Options, Defaults> = Omit<Options, Defaulted<Defaults>> & {
  readonly [Name in Defaulted<Defaults> & keyof Options]-?: Exclude<Options[Name], undefined>;
};

/**
 * Returns a copy of the options, in which the defaults stand for what was left out. Whoever changes the object afterwards changes
 * nothing. Throws MISCONFIGURED for what is no object and for unknown options: programs in JavaScript and files have no types.
 */
export function complete<Options extends object, Defaults extends DefaultsOf<Options>>(
  policy: string,
  options: Options,
  defaults: Defaults,
): Completed<Options, Defaults> {
  const known = Object.keys(defaults);
  if (typeof options !== 'object' || options === null || Array.isArray(options)) {
    const list = known.length === 0 ? 'name' : known.join(', ');
    throw misconfigured(`${policy} got ${shown(options)}: give an object with its options, which are ${list}`);
  }
  const names = ['name', 'runtime', ...known];
  for (const [name, value] of Object.entries(options)) {
    if (value === undefined || names.includes(name)) continue;
    throw misconfigured(`${policy} has no option ${name}: it has ${names.join(', ')}`);
  }
  const given = options as Readonly<Record<string, unknown>>;
  if (given['name'] !== undefined) checkText(given['name'], 'name');
  if (given['runtime'] !== undefined) {
    checkMethods(given['runtime'], 'runtime', ['now', 'random']);
    // A platform has these methods, too.
    checkUsage(
      'platform' in (given['runtime'] as object),
      '{ runtime: new Runtime(platform) }, or the runtime of a VirtualPlatform',
    );
  }
  const all = defaults as Readonly<Record<string, unknown>>;
  const entries = names.map((name) => [name, all[name] === undefined ? given[name] : (given[name] ?? all[name])]);
  return Object.fromEntries(entries) as Completed<Options, Defaults>;
}

/** Throws MISCONFIGURED with a correct call, unless the arguments are valid. */
export function checkUsage(isValid: boolean, usage: string): void {
  if (!isValid) throw misconfigured(`Invalid arguments. Usage: ${usage}`);
}

/** Whether all values are numbers of at least 0. */
export function areAmounts(...values: readonly unknown[]): boolean {
  return values.every((value) => typeof value === 'number' && value >= 0);
}

/** Rejects the bare error or response that is easily given in place of an outcome. */
export function checkOutcome(outcome: Outcome<unknown>, caller: string): void {
  if (outcome?.ok === true ? !('status' in outcome) : outcome?.ok === false && 'error' in outcome) return;
  checkUsage(false, `${caller}({ ok: false, error }) or ${caller}({ ok: true, value: response })`);
}

export function checkText(value: unknown, option: string): void {
  if (typeof value === 'string') return;
  throw misconfigured(`${option} is ${shown(value)}: give a text`);
}

/** Returns an optional callback, or throws MISCONFIGURED if it is something else. */
export function optionalFunction<Callback>(value: Callback, option: string): Callback {
  if (value === undefined || typeof value === 'function') return value;
  throw misconfigured(`${option} is ${shown(value)}: give a function`);
}

/** For callbacks whose result is used immediately. The promise of an async one would count as true. */
export function optionalSyncFunction<Callback>(value: Callback, option: string): Callback {
  if (Object.prototype.toString.call(value) !== '[object AsyncFunction]') return optionalFunction(value, option);
  throw misconfigured(`${option} is an async function, but its result is not awaited: give a synchronous one`);
}

export function checkMethods(value: unknown, option: string, methods: readonly string[]): void {
  const object = value as Readonly<Record<string, unknown>> | null | undefined;
  const missing = methods.find((method) => typeof object?.[method] !== 'function');
  if (missing === undefined) return;
  throw misconfigured(
    `${option} is ${shown(value)} without ${missing}(): give an object that has ${methods.join(', ')}`,
  );
}

export function oneOf<Value extends string | boolean>(value: Value, option: string, values: readonly Value[]): Value {
  if (values.includes(value)) return value;
  throw misconfigured(`${option} is ${shown(value)}: give one of ${values.join(', ')}`);
}

/** Throws MISCONFIGURED unless the value is a policy, and not for example the options of one. */
export function checkPolicy(value: unknown, option: string): void {
  const { run, at, inspect } = (value ?? {}) as Readonly<Record<string, unknown>>;
  if ([run, at, inspect].every((method) => typeof method === 'function')) return;
  throw misconfigured(`${option} is ${shown(value)}: give a policy, such as retry({ maxRetries: 1 }) or bulkhead(50)`);
}

/** Throws MISCONFIGURED unless a pipeline has a name and at least one policy. */
export function checkPolicies(name: unknown, policies: readonly unknown[]): void {
  if (typeof name !== 'string') {
    throw misconfigured(`the name of a pipeline is ${shown(name)}. Usage: pipeline('users', timeout('5s'), retry())`);
  }
  if (policies.length === 0) throw misconfigured(`The pipeline "${name}" has no policies: give at least one.`);
  for (const [index, policy] of policies.entries()) {
    checkPolicy(policy, `policy ${index + 1} of "${name}"`);
  }
}
