/** Parsers for the settings of `polder serve`, whose values come from flags, the environment or a file. */
import { withDurationSyntax } from '../integer-flag.ts';
import { parseMembers } from './member-list.ts';

/** The type of a setting. `parse` converts a value, and returns undefined for an invalid value. */
export interface SettingType {
  readonly expected: string;
  readonly choices?: readonly string[];
  readonly parse: (value: unknown) => unknown;
}

export const STRING: SettingType = {
  expected: 'a string',
  parse: (value) => (typeof value === 'string' && value !== '' ? value : undefined),
};
export const PATH: SettingType = { ...STRING, expected: 'the path of a file' };
export const BOOLEAN: SettingType = { expected: 'true or false', parse: (value) => BOOLEAN_VALUES.get(value) };
const BOOLEAN_VALUES = new Map<unknown, boolean>([true, 'true', '1'].map((value) => [value, true]));
for (const value of [false, 'false', '0']) BOOLEAN_VALUES.set(value, false);
/** Accepts any value, because the member validates it. */
export const UNVALIDATED: SettingType = { expected: 'anything', parse: (value) => value };

export const MEMBERS: SettingType = {
  expected: 'name=id@peerHost:peerPort/clientHost:clientPort,... or an array of objects with these fields',
  parse: (value) => (typeof value === 'string' ? parseMembers(value) : Array.isArray(value) ? value : undefined),
};

/** A comma-separated string, or an array of strings. The member itself validates each item. */
export function listOf(description: string): SettingType {
  return {
    expected: `${description}, separated by commas, or an array of them`,
    parse: (value) => (typeof value === 'string' ? value.split(',') : Array.isArray(value) ? value : undefined),
  };
}

export function oneOf(choices: readonly string[]): SettingType {
  return {
    choices,
    expected: `one of ${choices.join(', ')}`,
    parse: (value) => choices.find((word) => word === value),
  };
}

/** Accepts numbers, and numeric strings from flags and the environment. */
export function integer(minimum: number, expected: string): SettingType {
  const toNumber = (value: unknown): unknown =>
    typeof value === 'string' && /^\d{1,16}$/.test(value) ? Number(value) : value;
  const isValid = (value: unknown): boolean => Number.isSafeInteger(value) && Number(value) >= minimum;
  return { expected, parse: (value) => (isValid(toNumber(value)) ? toNumber(value) : undefined) };
}

export function secondsOrDuration(): SettingType {
  const { expected, parse } = integer(1, 'a number of seconds, or a duration such as 5m');
  return { expected, parse: (value) => (typeof value === 'string' ? withDurationSyntax(parse)(value) : parse(value)) };
}

export function timingType(): SettingType {
  const names = ['electionTimeoutUs', 'electionSpreadUs', 'heartbeatUs', 'proposalTimeoutUs'];
  const isValid = (value: unknown): boolean =>
    typeof value === 'object' &&
    Object.entries(value ?? {}).every(([name, us]) => names.includes(name) && Number.isSafeInteger(us) && us >= 0);
  return {
    expected: `an object with these fields, in microseconds: ${names.join(', ')}`,
    parse: (value) => (isValid(value) ? value : undefined),
  };
}
