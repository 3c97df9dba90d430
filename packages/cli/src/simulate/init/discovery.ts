/** Finds out how to start a service, by trying start commands and environment variables. */
import { createRequire } from 'node:module';
import { resolve } from 'node:path';
import { type Databases, readSchema } from './databases.ts';
import { buildEnvironment, type Environment, guessVariables, redact } from './environment.ts';
import { type Hints, isSuccess } from './explorer.ts';
import { type ProbeResult, probe } from './probe.ts';
import type { Project } from './project.ts';
import { parseDocument, parseOpenApiRoutes, type Route } from './routes.ts';
import type { StartCommand } from './start.ts';

export interface Discovery extends ProbeResult {
  readonly startCommand: StartCommand;
  readonly environment: Environment;
}

export interface DiscoveryOptions {
  readonly project: Project;
  readonly startCommands: readonly [StartCommand, ...StartCommand[]];
  readonly databases: Databases;
  readonly setupFile: string | null;
  readonly signal: AbortSignal;
}

/** The maximum number of probes (trial runs) per start command. Each may reveal only one more missing variable. */
const MAX_ROUNDS = 4;
const MAX_DETAIL_LENGTH = 120;
/** The first port that the simulator assigns to a server that specifies none, for example because PORT is unset. */
const FIRST_EPHEMERAL_PORT = 49_152;

/**
 * Returns the result of the first start command that brings up an HTTP server. If all fail, returns the result of the
 * likeliest command.
 */
export async function discover(options: DiscoveryOptions): Promise<Discovery> {
  const [likeliestCommand, ...otherCommands] = options.startCommands;
  const firstDiscovery = await discoverWith(likeliestCommand, options);
  for (const startCommand of firstDiscovery.exploration === null ? otherCommands : []) {
    const discovery = await discoverWith(startCommand, options);
    if (discovery.exploration !== null) return discovery;
  }
  return firstDiscovery;
}

/**
 * Probes the service repeatedly, each time setting more of its missing environment variables. Stops if the result gets
 * worse.
 */
async function discoverWith(startCommand: StartCommand, options: DiscoveryOptions): Promise<Discovery> {
  const { project, databases } = options;
  let discovery = await probeWith(startCommand, buildEnvironment(project, databases, startCommand.env), options);
  for (let round = 1; round < MAX_ROUNDS; round++) {
    const { environment, exploration, failure, output, unsetVariables } = discovery;
    const hasFixedPort = exploration !== null && exploration.port < FIRST_EPHEMERAL_PORT;
    if (hasFixedPort && exploration.routes.every(({ status }) => status !== null && status < 500)) break;
    // Env-validation libraries read a copy of process.env, so the probe cannot record their reads. But their errors
    // name the missing variables.
    const mentionedNames = [failure, ...output].join('\n').match(/\b[A-Z][A-Z_]{3,}\b/g) ?? [];
    const isSet = (name: string): boolean => name in environment.fileVariables || name in environment.overrides;
    const names = [...unsetVariables, ...mentionedNames].filter(
      (name) => !isSet(name) && !(hasFixedPort && /^[A-Z]*(?<!DB|DATABASE|REDIS)_?PORT$/.test(name)),
    );
    const newVariables = guessVariables(names, databases);
    if (Object.keys(newVariables).length === 0) break;
    const next = await probeWith(
      startCommand,
      { ...environment, overrides: { ...environment.overrides, ...newVariables } },
      options,
    );
    if (scoreDiscovery(next) < scoreDiscovery(discovery)) break;
    discovery = next;
  }
  return discovery;
}

function scoreDiscovery({ exploration }: Discovery): number {
  return exploration === null ? -1 : exploration.routes.filter(isSuccess).length + (exploration.login === null ? 0 : 2);
}

async function probeWith(
  startCommand: StartCommand,
  environment: Environment,
  options: DiscoveryOptions,
): Promise<Discovery> {
  const { project, databases, setupFile, signal } = options;
  const { sqlFiles, extensions, redis } = databases;
  const env = { ...environment.fileVariables, ...environment.overrides };
  const hints: Hints = {
    documentedRoutes: readOpenApiFile(project),
    pathLiterals: findPathLiterals(project.read(startCommand.file)),
    ports: Object.entries(env).flatMap(([name, value]) =>
      /^(?:APP_|API_|HTTP_|SERVER_)?PORT$/.test(name) ? [Number(value)] : [],
    ),
  };
  const request = {
    file: resolve(project.folder, startCommand.file),
    cwd: project.folder,
    args: startCommand.args,
    env,
    preload: setupFile === null ? [] : [resolve(project.folder, setupFile)],
    postgres: databases.postgres
      ? { schema: sqlFiles === null ? [] : readSchema(project, sqlFiles), extensions }
      : null,
    redis,
    hints,
  };
  const result = await probe(project, request, signal);
  const routes =
    result.exploration?.routes.map((route) => ({ ...route, detail: summarize(redact(project, route.detail)) })) ?? [];
  return { ...result, exploration: result.exploration && { ...result.exploration, routes }, startCommand, environment };
}

/** Returns the beginning of a response as one line without HTML. */
function summarize(text: string): string {
  return text
    .replace(/(?:<[^<>]*>|&nbsp;|[\p{Cc}\s])+/gu, ' ')
    .trim()
    .slice(0, MAX_DETAIL_LENGTH);
}

/**
 * Returns the routes in the project's OpenAPI file. A YAML file is read only if the service has a YAML parser
 * installed.
 */
function readOpenApiFile(project: Project): Route[] {
  const file = project.files.find((each) => /(?:^|\/)(?:openapi|swagger)[\w.-]*\.(?:json|ya?ml)$/i.test(each));
  if (file === undefined) return [];
  if (file.endsWith('json')) return parseOpenApiRoutes(parseDocument(project.read(file)));
  const parserPath = project.resolvePackage('yaml') ?? project.resolvePackage('js-yaml');
  if (parserPath === null) return [];
  try {
    const { parse, load } = createRequire(import.meta.url)(parserPath);
    return parseOpenApiRoutes((parse ?? load)(project.read(file)));
  } catch {
    // Ignore an unreadable file, because the routes can still be discovered from the running service.
    return [];
  }
}

/** Finds string literals that look like paths. A trailing slash is assumed to precede an ID. */
function findPathLiterals(code: string): string[] {
  const paths = [...code.matchAll(/['"`](?:[A-Z]+ )?(\/[\w/.-]*)['"`]/g)].map(([, path = '']) =>
    path.replace(/(.\/)$/, '$1:id'),
  );
  return [...new Set(paths)];
}
