/** Checks options also for programs that no compiler has checked. */

import type { Duration } from '../store/types.ts';
import { milliseconds } from './duration.ts';
import { misused, typeOf, wrongArgument } from './error.ts';

type Check = (value: unknown, name: string) => void;

const isWhole = (least: number): Check => {
  return (value, name) => {
    if (Number.isSafeInteger(value) && (value as number) >= least) return;
    throw misused(`${name} is ${String(value)}. Give a whole number from ${least} on.`);
  };
};
export const is = (type: string): Check => {
  return (value, name) => {
    if (typeof value !== type) throw misused(`${name} is ${String(value)}. Give a ${type}.`);
  };
};
export const isSignal: Check = (value, name) => {
  if (!(value instanceof AbortSignal)) throw misused(`${name} is no AbortSignal.`);
};
const isDuration: Check = (value, name) => void milliseconds(value as Duration, name);

/** An object with texts. */
function texts(allowed: readonly string[]): Check {
  return (value, name) => {
    const entries = typeof value === 'object' && value !== null ? Object.entries(value) : [['', null] as const];
    const isRight = ([key, text]: readonly [string, unknown]): boolean =>
      allowed.includes(key) && (text === undefined || typeof text === 'string');
    if (!entries.every(isRight))
      throw misused(`${name} is wrong. Give an object with the texts ${allowed.join(', ')}.`);
  };
}

/** An option means the same wherever it occurs. */
const OPTIONS = {
  signal: isSignal,
  timeout: isDuration,
  ttl: isDuration,
  after: isDuration,
  every: isDuration,
  per: isDuration,
  revision: isWhole(1),
  from: isWhole(1),
  limit: isWhole(1),
  atOnce: isWhole(1),
  attempts: isWhole(1),
  holders: isWhole(1),
  mayBeOld: is('boolean'),
  previous: is('boolean'),
  once: is('boolean'),
  isBackground: is('boolean'),
  isRenewed: is('boolean'),
  id: is('string'),
  fromId: is('string'),
  key: is('string'),
  value: is('string'),
  prefix: is('string'),
  parse: is('function'),
  onRefused: is('function'),
  onError: is('function'),
  retry: is('function'),
  onEnd: is('function'),
  lease: (value, name) => {
    if (typeof (value as { readonly id?: unknown } | null)?.id !== 'bigint') {
      throw misused(`${name} is no lease. Give what \`lease(…)\` resolves to.`);
    }
  },
  initial: () => undefined,
  /** Checked by the queue, so that web pages need not load it. */
  transaction: () => undefined,
  priority: () => undefined,
  tls: (value, name) => {
    if (typeof value !== 'function') texts(['ca', 'cert', 'key'])(value, name);
  },
  user: texts(['name', 'password']),
  onConnection: is('function'),
  /** Checked by the queue page. */
  queues: () => undefined,
} satisfies Record<string, Check>;

type OptionName = keyof typeof OPTIONS;

/**
 * Throws `Misused` for options that `call` does not have, and for wrong values. `own`: options that only this call has.
 * They are not in the shared table, so that web pages need not load them.
 */
export function checkOptions(
  call: string,
  options: object,
  shared: readonly OptionName[],
  own?: Readonly<Record<string, Check>>,
): void {
  const allowed: readonly string[] = own === undefined ? shared : [...shared, ...Object.keys(own)];
  if (typeof options !== 'object' || options === null || Array.isArray(options)) {
    // A text may be a name with its password.
    throw misused(`The options of ${call} are ${typeOf(options)}. Give an object such as { ${allowed.join(', ')} }.`);
  }
  for (const [name, value] of Object.entries(options)) {
    if (!allowed.includes(name)) {
      const those = allowed.length === 0 ? 'It has none.' : `It has ${allowed.join(', ')}.`;
      throw misused(`${call} has no option "${name}". ${those}`);
    }
    if (value !== undefined) (own?.[name] ?? OPTIONS[name as OptionName])(value, `The option ${name} of ${call}`);
  }
}

/** `name`: of the argument, for the error. */
export function checkFunction(value: unknown, name: string): void {
  if (typeof value !== 'function') throw misused(`${name} is ${typeOf(value)}. Give a function.`);
}

/** Throws `Misused` unless the value is a store. `usage`: a correct call. */
export function checkStore(value: unknown, name: string, usage: string): void {
  if (typeof (value as { readonly get?: unknown } | null)?.get === 'function') return;
  throw wrongArgument(name, value, 'a store, such as the result of `await connect(…)`', usage);
}
