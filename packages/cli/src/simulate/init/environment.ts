/**
 * Builds the environment variables of a simulated service. Values from a real `.env` are never written to a scenario.
 */
import { parseEnv } from 'node:util';
import type { Project } from './project.ts';

export type Variables = Readonly<Record<string, string>>;

/** Which servers the scenario simulates. */
export interface Servers {
  readonly postgres: boolean;
  readonly redis: boolean;
}

export interface Environment {
  /** The env files that the scenario reads each time it is loaded. Later files take precedence. */
  readonly files: readonly string[];
  /** The variables read from `files`. */
  readonly fileVariables: Variables;
  /** The variables that the scenario sets explicitly. */
  readonly overrides: Variables;
}

const EXAMPLE_FILE =
  /^(?=.*\benv\b)(?=.*\b(?:example|sample|template|dist|defaults)\b)(?!.*\.(?:[cm]?[jt]s|md|json)$)[^/]+$/;
const POSTGRES_URL = 'postgres://app:app@db:5432/app';
const REDIS_URL = 'redis://redis:6379';
const POSTGRES_VARIABLE = /^(?:\w+_)?(?:DB|DATABASE|PG|POSTGRES(?:QL)?|TYPEORM)_?([A-Z_]+)$/;
const REDIS_VARIABLE = /^(?:\w+_)?REDIS_?([A-Z_]+)$/;
const URL_SUFFIX = /(?:URL|URI|DSN|CONNECTION_STRING)$/;
/**
 * The minimum length of a value to redact. Shorter values, such as `true` or a port, also appear in output by chance.
 */
const MIN_SECRET_LENGTH = 6;
const CREDENTIAL_NAME = /KEY|TOKEN|SECRET|PASS|PWD|CREDENTIAL|HOOK/i;
const URL_WITH_CREDENTIALS = /:\/\/.*[@?]/;
/** A value such as `password` appears in paths by chance. */
const PLAIN_WORD = /^[a-z]{1,8}$/;
/** This value is long enough for libraries that require a secret of 32 characters. */
const PLACEHOLDER_SECRET = 'a-secret-that-is-only-for-the-simulator';

/**
 * Returns the variables of the project's env files, with database addresses pointing at the simulated servers.
 */
export function buildEnvironment(project: Project, servers: Servers, scriptVariables: Variables): Environment {
  const exampleFile = findExampleEnvFile(project);
  const isLoadedByNode = Object.values(project.scripts).some((script) => /--env-file\S*[= ]\.env(?:\s|$)/.test(script));
  const exampleVariables = exampleFile === undefined ? {} : readVariables(project, exampleFile);
  const dotEnvVariables = project.has('.env') ? readVariables(project, '.env') : {};
  const build = (files: readonly string[], fileVariables: Variables): Environment => {
    // The service may load `.env` itself, so the addresses in that file also need overrides.
    const allVariables = { ...dotEnvVariables, ...fileVariables, ...scriptVariables };
    const overrides = { ...scriptVariables };
    for (const [name, value] of Object.entries(allVariables)) {
      const isEmptySecret = value === '' && isSecret(name);
      const replacement = isEmptySecret ? PLACEHOLDER_SECRET : toSimulatedAddress(name, value, servers);
      if (replacement !== null && replacement !== fileVariables[name]) overrides[name] = replacement;
    }
    return { files, fileVariables, overrides };
  };
  const fromExample = build(exampleFile === undefined ? [] : [exampleFile], exampleVariables);
  // Loaders such as dotenv keep a variable that is already set, so the example's value would hide that of `.env`.
  const needsDotEnv = Object.entries(dotEnvVariables).some(
    ([name, value]) =>
      (isLoadedByNode || name in exampleVariables) &&
      value !== exampleVariables[name] &&
      !(name in fromExample.overrides),
  );
  return needsDotEnv ? build([...fromExample.files, '.env'], { ...exampleVariables, ...dotEnvVariables }) : fromExample;
}

/** Removes the private values of `.env` from the service's output before it is printed. */
export function redact(project: Project, text: string): string {
  return readPrivateVariables(project).reduce((redactedText, [, value]) => redactedText.replaceAll(value, '***'), text);
}

/** Returns the keys, tokens and passwords of `.env`, which a service may build into its paths and schemas. */
export function readCredentials(project: Project): Variables {
  const credentials = readPrivateVariables(project).filter(
    ([name, value]) => (CREDENTIAL_NAME.test(name) || URL_WITH_CREDENTIALS.test(value)) && !PLAIN_WORD.test(value),
  );
  return Object.fromEntries(credentials);
}

/** Returns the variables of `.env` whose values the example lacks. Longest first, because one may contain another. */
function readPrivateVariables(project: Project): [name: string, value: string][] {
  const exampleFile = findExampleEnvFile(project);
  const exampleValues = Object.values(exampleFile === undefined ? {} : readVariables(project, exampleFile));
  return Object.entries(project.has('.env') ? readVariables(project, '.env') : {})
    .filter(([, value]) => value.length >= MIN_SECRET_LENGTH && !exampleValues.includes(value))
    .sort(([, a], [, b]) => b.length - a.length);
}

/** Returns the variables of the project's example file, or else of its `.env`. */
export function readDocumentedVariables(project: Project): Variables {
  const file = findExampleEnvFile(project) ?? '.env';
  return project.has(file) ? readVariables(project, file) : {};
}

/** Returns values for those unset variables whose purpose is clear from their names. */
export function guessVariables(names: readonly string[], servers: Servers): Variables {
  const hasUrl = names.some((name) => POSTGRES_VARIABLE.test(name) && URL_SUFFIX.test(name));
  return Object.fromEntries(
    names.flatMap((name) => {
      const suffix = servers.postgres && !/REDIS|MONGO/.test(name) ? (POSTGRES_VARIABLE.exec(name)?.[1] ?? '') : '';
      // node-postgres reads PGUSER and similar variables for every connection, but requires none of them.
      if (/^PG[A-Z]/.test(name) && (hasUrl || name !== 'PGHOST')) return [];
      if (URL_SUFFIX.test(suffix)) return [[name, POSTGRES_URL]];
      if (/^(?:USER(?:NAME)?|PASS(?:WORD)?|NAME|DB|DATABASE)$/.test(suffix)) return [[name, 'app']];
      if (/^(?:APP_|API_|HTTP_|SERVER_)?PORT$/.test(name)) return [[name, '3000']];
      const value = isSecret(name) ? PLACEHOLDER_SECRET : toSimulatedAddress(name, null, servers);
      return value === null ? [] : [[name, value]];
    }),
  );
}

function findExampleEnvFile(project: Project): string | undefined {
  const examples = project.files.filter((file) => EXAMPLE_FILE.test(file));
  // A project that supports several databases may have an example for each.
  return examples.find((file) => !/mongodb|mysql/i.test(project.read(file))) ?? examples[0];
}

function readVariables(project: Project, file: string): Variables {
  return parseEnv(project.read(file)) as Variables;
}

function isSecret(name: string): boolean {
  return (
    /^(?:\w*(?:JWT|TOKEN|SESSION|COOKIE|AUTH|APP)_\w*)?SECRET(?:_KEY)?$/.test(name) && !/CLIENT|OAUTH|_APP_/.test(name)
  );
}

/**
 * Returns the simulated server's host, port or URL for this variable, or null if the variable holds none of these. For
 * an unset variable, pass null as `value`.
 */
function toSimulatedAddress(name: string, value: string | null, servers: Servers): string | null {
  if (servers.postgres && /^postgres(?:ql)?:/.test(value ?? '')) return POSTGRES_URL;
  if (servers.redis && /^rediss?:/.test(value ?? '')) return REDIS_URL;
  const isRedis = REDIS_VARIABLE.test(name);
  if (/MONGO|MYSQL|TEST/.test(name) || !(isRedis ? servers.redis : servers.postgres)) return null;
  const [, suffix = ''] = (isRedis ? REDIS_VARIABLE : POSTGRES_VARIABLE).exec(name) ?? [];
  const [host, port, url] = isRedis ? ['redis', '6379', REDIS_URL] : ['db', '5432', POSTGRES_URL];
  if (/^HOST(?:NAME)?$/.test(suffix)) return host;
  if (suffix === 'PORT') return port;
  if (!URL_SUFFIX.test(suffix)) return null;
  if (/^[\w.-]+:\d+$/.test(value ?? '')) return `${host}:${port}`;
  return value === null || value === '' ? url : null;
}
