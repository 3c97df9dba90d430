/** Combines a member's configuration: flags override the environment, which overrides the file. */
import type { MemberConfig } from '@polder/server';
import { messageOf } from '../exit-code.ts';
import { readTextFile } from '../files/text-file.ts';
import { checkMembers, usageError } from './member-list.ts';
import { FIELDS, readSetting, type Setting } from './settings.ts';
import { signingConfig } from './signing-config.ts';
import { type TlsField, tlsConfig, variableName } from './tls-config.ts';

/** Settings that have neither a flag nor an environment variable. */
const FILE_ONLY = ['timing', 'leaseReads', 'registers', 'eventLogBytes'] as const;
type FileOnly = (typeof FILE_ONLY)[number];

const PREFIX = 'POLDER_';
/** Environment variables of the client commands. */
const CLIENT_VARIABLES = ['ENDPOINTS', 'CACERT', 'CERT', 'KEY', 'USER', 'PASSWORD'];
/** Kubernetes injects variables for each service into pods: POLDER_SERVICE_HOST, POLDER_PORT_2379_TCP_ADDR, … */
const KUBERNETES_VARIABLE = /_SERVICE_(?:HOST|PORT(?:_\w+)?)$|_PORT_\d+_(?:TCP|UDP|SCTP)(?:_\w+)?$/;
/** The form of the POLDER_PORT that Kubernetes injects. */
const KUBERNETES_ADDRESS = /^(?:tcp|udp|sctp):\/\//;

export type ServeFlags = Partial<Record<TlsField | Exclude<Setting, FileOnly | 'dataDirectory'>, unknown>> & {
  readonly config?: string;
  readonly data?: unknown;
  readonly experimentalWatchProgressNotifyInterval?: string;
};

/** Calls `warn` if there are POLDER_ variables that match no setting. */
export function resolveServeConfig(
  flags: ServeFlags,
  environment: NodeJS.ProcessEnv,
  warn: (message: string) => void = () => {},
): MemberConfig {
  const unknown = findUnknownVariables(environment);
  if (unknown.length > 0) {
    const advice = 'Each flag has a variable of the same name, such as POLDER_TRUSTED_CA_FILE for --trusted-ca-file.';
    warn(`warning: Unknown environment variables: ${unknown.join(', ')}. ${advice}`);
  }
  const variable = (name: string): string | undefined => {
    const value = environment[`${PREFIX}${name}`];
    return value === '' ? undefined : value;
  };
  const path = flags.config ?? variable('CONFIG');
  const file = path === undefined ? {} : readConfigFile(path);
  const given = (field: Exclude<Setting, FileOnly | 'dataDirectory'>): unknown =>
    readSetting(field, flags[field] ?? variable(variableName(field)) ?? file[field]);
  const keyPath = (field: 'signingKeyFile' | 'publicKeysFile') => given(field) as string | undefined;
  const inFile = (field: FileOnly): unknown => readSetting(field, file[field]);
  const slowRequestMs = given('slowRequestMs');
  const config = {
    name: requireSetting('name', 'member name', '--name', given('name')),
    cluster: given('cluster') ?? 'polder',
    members: given('members') ?? [],
    join: given('join') ?? false,
    dataDirectory: requireSetting(
      'dataDirectory',
      'data directory',
      '--data',
      readSetting('dataDirectory', flags.data ?? variable('DATA') ?? file['dataDirectory']),
    ),
    breakable: given('breakable') ?? false,
    logLevel: given('logLevel') ?? 'info',
    leaseReads: inFile('leaseReads') ?? false,
    ...tlsConfig((field) => flags[field] ?? variable(variableName(field)) ?? file[field]),
    ...omitUndefined({
      // A value of 0 disables the slow-request log.
      slowRequestMs: slowRequestMs === 0 ? null : slowRequestMs,
      eventLog: eventLog(given('eventLog'), inFile('eventLogBytes')),
      autoReplace: given('autoReplace'),
      replace: given('replace'),
      timing: inFile('timing'),
      consensus: given('consensus'),
      ...signingConfig(keyPath('signingKeyFile'), keyPath('publicKeysFile')),
      storage: given('storage'),
      quotaBytes: given('quotaBytes'),
      autoCompactionMode: given('autoCompactionMode'),
      autoCompactionRetention: given('autoCompactionRetention'),
      maxTxnOps: given('maxTxnOps'),
      maxRequestBytes: given('maxRequestBytes'),
      maxConnections: given('maxConnections'),
      cors: given('cors'),
      listenClientUrls: given('listenClientUrls'),
      listenPeerUrls: given('listenPeerUrls'),
      listenMetricsUrls: given('listenMetricsUrls'),
      watchProgressNotifyInterval:
        given('watchProgressNotifyInterval') ?? flags.experimentalWatchProgressNotifyInterval,
      authToken: given('authToken'),
      authTokenTtl: given('authTokenTtl'),
      maxConcurrentStreams: given('maxConcurrentStreams'),
      hostWhitelist: given('hostWhitelist'),
      maxWatches: given('maxWatches'),
      registers: inFile('registers'),
    }),
  };
  checkMembers(config.members as readonly unknown[], config.name);
  return config as unknown as MemberConfig;
}

/** Returns the names of POLDER_ variables that match no setting. */
export function findUnknownVariables(environment: NodeJS.ProcessEnv): string[] {
  // The variable of dataDirectory is named after its flag.
  const excluded: readonly string[] = [...FILE_ONLY, 'dataDirectory'];
  const settings = FIELDS.filter((field) => !excluded.includes(field)).map(variableName);
  const known = new Set([...settings, ...CLIENT_VARIABLES, 'CONFIG', 'DATA'].map((name) => `${PREFIX}${name}`));
  return Object.entries(environment).flatMap(([name, value = '']) => {
    const isKnown = !name.startsWith(PREFIX) || value === '' || known.has(name);
    return isKnown || KUBERNETES_VARIABLE.test(name) || KUBERNETES_ADDRESS.test(value) ? [] : [name];
  });
}

function requireSetting(field: string, what: string, flag: string, value: unknown): string {
  if (typeof value === 'string') return value;
  throw usageError(
    `Missing ${what}. Set ${flag}, or "${field}" in the --config file. To try Polder on one machine, run: polder up`,
  );
}

/** Removes settings that were not given, so that the member uses its defaults. */
function omitUndefined(settings: Readonly<Record<string, unknown>>): Record<string, unknown> {
  return Object.fromEntries(Object.entries(settings).filter(([, value]) => value !== undefined));
}

function eventLog(file: unknown, maxBytes: unknown): object | undefined {
  if (file !== undefined) return maxBytes === undefined ? { file } : { file, maxBytes };
  if (maxBytes !== undefined) throw usageError('eventLogBytes needs an event log. Set eventLog, too.');
  return undefined;
}

function readConfigFile(path: string): Record<string, unknown> {
  let parsed: unknown;
  try {
    parsed = JSON.parse(readTextFile(path));
  } catch (cause) {
    throw usageError(`Cannot read the configuration ${path}: ${messageOf(cause)}`);
  }
  if (typeof parsed !== 'object' || parsed === null || Array.isArray(parsed))
    throw usageError(`${path} must contain a JSON object.`);
  const unknownField = Object.keys(parsed).find((field) => !FIELDS.includes(field));
  if (unknownField !== undefined)
    throw usageError(`${path} has the unknown field "${unknownField}". The fields are ${FIELDS.join(', ')}.`);
  return parsed as Record<string, unknown>;
}
