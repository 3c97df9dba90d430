/** Resolves a member's configuration: flags override the environment, which overrides the file. */
import type { MemberConfig } from '@polder/server';
import { messageOf, usageError } from '../exit-code.ts';
import { readTextFile } from '../files/text-file.ts';
import { checkMembers } from './member-list.ts';
import { CONFIG_FIELDS, readSetting, type Setting } from './settings.ts';
import { buildSigningConfig } from './signing-config.ts';
import { buildTlsConfig, envVariableName, type TlsField } from './tls-config.ts';

/** Settings that have neither a flag nor an environment variable. */
const FILE_ONLY_SETTINGS = ['timing', 'leaseReads', 'registers', 'eventLogBytes'] as const;
type FileOnlySetting = (typeof FILE_ONLY_SETTINGS)[number];

const ENV_PREFIX = 'POLDER_';
/** Environment variables of the client commands. */
const CLIENT_VARIABLES = ['ENDPOINTS', 'CACERT', 'CERT', 'KEY', 'USER', 'PASSWORD'];
/** Kubernetes injects variables for each service into pods: POLDER_SERVICE_HOST, POLDER_PORT_2379_TCP_ADDR, … */
const KUBERNETES_VARIABLE = /_SERVICE_(?:HOST|PORT(?:_\w+)?)$|_PORT_\d+_(?:TCP|UDP|SCTP)(?:_\w+)?$/;
/** Matches the value of the POLDER_PORT variable that Kubernetes injects. */
const KUBERNETES_ADDRESS = /^(?:tcp|udp|sctp):\/\//;

export type ServeFlags = Partial<Record<TlsField | Exclude<Setting, FileOnlySetting | 'dataDirectory'>, unknown>> & {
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
  const unknownVariables = findUnknownVariables(environment);
  if (unknownVariables.length > 0) {
    const advice = 'Each flag has a variable of the same name, such as POLDER_TRUSTED_CA_FILE for --trusted-ca-file.';
    warn(`warning: Unknown environment variables: ${unknownVariables.join(', ')}. ${advice}`);
  }
  const readVariable = (name: string): string | undefined => {
    const value = environment[`${ENV_PREFIX}${name}`];
    return value === '' ? undefined : value;
  };
  const path = flags.config ?? readVariable('CONFIG');
  const fileSettings = path === undefined ? {} : readConfigFile(path);
  const resolveSetting = (field: Exclude<Setting, FileOnlySetting | 'dataDirectory'>): unknown =>
    readSetting(field, flags[field] ?? readVariable(envVariableName(field)) ?? fileSettings[field]);
  const resolveKeyPath = (field: 'signingKeyFile' | 'publicKeysFile') => resolveSetting(field) as string | undefined;
  const readFileSetting = (field: FileOnlySetting): unknown => readSetting(field, fileSettings[field]);
  const slowRequestMs = resolveSetting('slowRequestMs');
  const config = {
    name: requireSetting('name', 'member name', '--name', resolveSetting('name')),
    cluster: resolveSetting('cluster') ?? 'polder',
    members: resolveSetting('members') ?? [],
    join: resolveSetting('join') ?? false,
    dataDirectory: requireSetting(
      'dataDirectory',
      'data directory',
      '--data',
      readSetting('dataDirectory', flags.data ?? readVariable('DATA') ?? fileSettings['dataDirectory']),
    ),
    breakable: resolveSetting('breakable') ?? false,
    logLevel: resolveSetting('logLevel') ?? 'info',
    leaseReads: readFileSetting('leaseReads') ?? false,
    ...buildTlsConfig((field) => flags[field] ?? readVariable(envVariableName(field)) ?? fileSettings[field]),
    ...omitUndefined({
      // A value of 0 disables the slow-request log.
      slowRequestMs: slowRequestMs === 0 ? null : slowRequestMs,
      eventLog: buildEventLogConfig(resolveSetting('eventLog'), readFileSetting('eventLogBytes')),
      autoReplace: resolveSetting('autoReplace'),
      replace: resolveSetting('replace'),
      timing: readFileSetting('timing'),
      consensus: resolveSetting('consensus'),
      ...buildSigningConfig(resolveKeyPath('signingKeyFile'), resolveKeyPath('publicKeysFile')),
      storage: resolveSetting('storage'),
      quotaBytes: resolveSetting('quotaBytes'),
      autoCompactionMode: resolveSetting('autoCompactionMode'),
      autoCompactionRetention: resolveSetting('autoCompactionRetention'),
      maxTxnOps: resolveSetting('maxTxnOps'),
      maxRequestBytes: resolveSetting('maxRequestBytes'),
      maxConnections: resolveSetting('maxConnections'),
      cors: resolveSetting('cors'),
      listenClientUrls: resolveSetting('listenClientUrls'),
      listenPeerUrls: resolveSetting('listenPeerUrls'),
      listenMetricsUrls: resolveSetting('listenMetricsUrls'),
      watchProgressNotifyInterval:
        resolveSetting('watchProgressNotifyInterval') ?? flags.experimentalWatchProgressNotifyInterval,
      authToken: resolveSetting('authToken'),
      authTokenTtl: resolveSetting('authTokenTtl'),
      maxConcurrentStreams: resolveSetting('maxConcurrentStreams'),
      hostWhitelist: resolveSetting('hostWhitelist'),
      maxWatches: resolveSetting('maxWatches'),
      registers: readFileSetting('registers'),
    }),
  };
  checkMembers(config.members as readonly unknown[], config.name);
  return config as unknown as MemberConfig;
}

/** Returns the names of POLDER_ variables that match no setting. */
export function findUnknownVariables(environment: NodeJS.ProcessEnv): string[] {
  // The environment variable for `dataDirectory` is named after its flag: POLDER_DATA.
  const excluded: readonly string[] = [...FILE_ONLY_SETTINGS, 'dataDirectory'];
  const settings = CONFIG_FIELDS.filter((field) => !excluded.includes(field)).map(envVariableName);
  const knownNames = new Set(
    [...settings, ...CLIENT_VARIABLES, 'CONFIG', 'DATA'].map((name) => `${ENV_PREFIX}${name}`),
  );
  return Object.entries(environment).flatMap(([name, value = '']) => {
    const isAcceptable = !name.startsWith(ENV_PREFIX) || value === '' || knownNames.has(name);
    return isAcceptable || KUBERNETES_VARIABLE.test(name) || KUBERNETES_ADDRESS.test(value) ? [] : [name];
  });
}

function requireSetting(field: string, description: string, flag: string, value: unknown): string {
  if (typeof value === 'string') return value;
  throw usageError(
    `Missing ${description}. Set ${flag}, or "${field}" in the --config file. To try Polder on one machine, run: polder up`,
  );
}

/** Removes settings that were not given, so that the member uses its defaults. */
function omitUndefined(settings: Readonly<Record<string, unknown>>): Record<string, unknown> {
  return Object.fromEntries(Object.entries(settings).filter(([, value]) => value !== undefined));
}

function buildEventLogConfig(file: unknown, maxBytes: unknown): object | undefined {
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
  const unknownField = Object.keys(parsed).find((field) => !CONFIG_FIELDS.includes(field));
  if (unknownField !== undefined)
    throw usageError(`${path} has the unknown field "${unknownField}". The fields are ${CONFIG_FIELDS.join(', ')}.`);
  return parsed as Record<string, unknown>;
}
