/** The settings of `polder serve` and their types. Values come from flags, the environment or a file. */
import { PROTOCOLS } from '@polder/core';
import { usageError } from '../exit-code.ts';
import { withDurationSyntax } from '../integer-flag.ts';
import { parseMembers } from './member-list.ts';
import { TLS_FIELDS } from './tls-config.ts';

export const LOG_LEVELS = ['trace', 'debug', 'info', 'warn', 'error', 'fatal', 'silent'] as const;

/** The type of a setting. `parse` converts a value, and returns undefined for an invalid value. */
interface SettingType {
  readonly expected: string;
  readonly parse: (value: unknown) => unknown;
}

const STRING: SettingType = {
  expected: 'a string',
  parse: (value) => (typeof value === 'string' && value !== '' ? value : undefined),
};
const PATH: SettingType = { ...STRING, expected: 'the path of a file' };
const BOOLEAN: SettingType = { expected: 'true or false', parse: (value) => BOOLEAN_VALUES.get(value) };
const BOOLEAN_VALUES = new Map<unknown, boolean>([true, 'true', '1'].map((value) => [value, true]));
for (const value of [false, 'false', '0']) BOOLEAN_VALUES.set(value, false);
/** Accepts any value, because the member validates it. */
const UNVALIDATED: SettingType = { expected: 'anything', parse: (value) => value };

const MEMBERS: SettingType = {
  expected: 'name=id@peerHost:peerPort/clientHost:clientPort,... or an array of objects with these fields',
  parse: (value) => (typeof value === 'string' ? parseMembers(value) : Array.isArray(value) ? value : undefined),
};

/** A comma-separated string, or an array of strings. The member itself validates each item. */
function listOf(description: string): SettingType {
  return {
    expected: `${description}, separated by commas, or an array of them`,
    parse: (value) => (typeof value === 'string' ? value.split(',') : Array.isArray(value) ? value : undefined),
  };
}

const SETTINGS = {
  name: STRING,
  cluster: STRING,
  members: MEMBERS,
  join: BOOLEAN,
  autoReplace: BOOLEAN,
  replace: BOOLEAN,
  dataDirectory: { ...STRING, expected: 'the path of a directory' },
  /** Enables fault injection. */
  breakable: BOOLEAN,
  logLevel: oneOf(LOG_LEVELS),
  slowRequestMs: integer(0, 'a number of milliseconds, or 0 for none'),
  timing: timingType(),
  leaseReads: BOOLEAN,
  consensus: oneOf(Object.keys(PROTOCOLS)),
  signingKeyFile: PATH,
  publicKeysFile: PATH,
  storage: oneOf(['lmdb', 'memory']),
  quotaBytes: integer(1, 'a number of bytes'),
  autoCompactionMode: oneOf(['periodic', 'revision']),
  autoCompactionRetention: UNVALIDATED,
  maxTxnOps: integer(1, 'a number of operations'),
  maxRequestBytes: integer(1, 'a number of bytes'),
  maxConnections: integer(1, 'a number of connections'),
  cors: listOf('origins such as https://console.example'),
  listenClientUrls: listOf('a URL such as http://0.0.0.0:2379'),
  listenPeerUrls: listOf('a URL such as http://0.0.0.0:2380'),
  listenMetricsUrls: listOf('URLs such as http://0.0.0.0:2381'),
  watchProgressNotifyInterval: { ...STRING, expected: 'a duration such as 1m' },
  authToken: { ...STRING, expected: 'simple, or jwt,sign-method=RS256,priv-key=FILE,…' },
  authTokenTtl: secondsOrDuration(),
  maxConcurrentStreams: integer(1, 'a number of calls'),
  hostWhitelist: listOf('host names such as db1.example'),
  maxWatches: integer(1, 'a number of watches'),
  registers: UNVALIDATED,
  eventLog: PATH,
  eventLogBytes: integer(1, 'a number of bytes'),
} satisfies Record<string, SettingType>;

export type Setting = keyof typeof SETTINGS;

/** All fields that a member's configuration file may have. */
export const CONFIG_FIELDS: readonly string[] = [...Object.keys(SETTINGS), ...TLS_FIELDS];

/** Returns undefined if the value was not given. Throws if it is invalid. */
export function readSetting(setting: Setting, value: unknown): unknown {
  if (value === undefined || value === null) return undefined;
  const { expected, parse }: SettingType = SETTINGS[setting];
  const parsed = parse(value);
  if (parsed === undefined) throw usageError(`${setting} is ${JSON.stringify(value)}. It must be ${expected}.`);
  return parsed;
}

function oneOf(choices: readonly string[]): SettingType {
  return { expected: `one of ${choices.join(', ')}`, parse: (value) => choices.find((word) => word === value) };
}

/** Accepts numbers, and numeric strings from flags and the environment. */
function integer(minimum: number, expected: string): SettingType {
  const toNumber = (value: unknown): unknown =>
    typeof value === 'string' && /^\d{1,16}$/.test(value) ? Number(value) : value;
  const isValid = (value: unknown): boolean => Number.isSafeInteger(value) && Number(value) >= minimum;
  return { expected, parse: (value) => (isValid(toNumber(value)) ? toNumber(value) : undefined) };
}

function secondsOrDuration(): SettingType {
  const { expected, parse } = integer(1, 'a number of seconds, or a duration such as 5m');
  return { expected, parse: (value) => (typeof value === 'string' ? withDurationSyntax(parse)(value) : parse(value)) };
}

function timingType(): SettingType {
  const names = ['electionTimeoutUs', 'electionSpreadUs', 'heartbeatUs', 'proposalTimeoutUs'];
  const isValid = (value: unknown): boolean =>
    typeof value === 'object' &&
    Object.entries(value ?? {}).every(([name, us]) => names.includes(name) && Number.isSafeInteger(us) && us >= 0);
  return {
    expected: `an object with these fields, in microseconds: ${names.join(', ')}`,
    parse: (value) => (isValid(value) ? value : undefined),
  };
}
