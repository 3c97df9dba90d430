/** Probes a service until it finds a way to start it. */
import { createRequire } from 'node:module';
import { resolve } from 'node:path';
import { type Databases, readSchema } from './databases.ts';
import { type Environment, fillVariables, findEnvironment, redact } from './environment.ts';
import { type Hints, isSuccess } from './explorer.ts';
import { type ProbeResult, probe } from './probe.ts';
import type { Project } from './project.ts';
import { parseDocument, parseOpenApiRoutes, type Route } from './routes.ts';
import type { StartCommand } from './start.ts';

export interface Discovery extends ProbeResult {
  readonly start: StartCommand;
  readonly environment: Environment;
}

export interface DiscoveryOptions {
  readonly project: Project;
  readonly startCommands: readonly [StartCommand, ...StartCommand[]];
  readonly databases: Databases;
  readonly setupFile: string | null;
  readonly signal: AbortSignal;
}

/** The maximum number of probes per start command. A service may report its missing variables only one at a time. */
const MAX_ROUNDS = 4;
const MAX_DETAIL_LENGTH = 120;
/** The simulator's ports for `listen(undefined)` begin here. */
const FIRST_EPHEMERAL_PORT = 49_152;

/** Returns the first start command that serves HTTP, or else the failure of the most likely one. */
export async function discover(options: DiscoveryOptions): Promise<Discovery> {
  const [best, ...others] = options.startCommands;
  const first = await discoverWith(best, options);
  for (const start of first.exploration === null ? others : []) {
    const discovery = await discoverWith(start, options);
    if (discovery.exploration !== null) return discovery;
  }
  return first;
}

/** Probes repeatedly, setting variables that the service is missing, as long as the result does not get worse. */
async function discoverWith(start: StartCommand, options: DiscoveryOptions): Promise<Discovery> {
  const { project, databases } = options;
  let discovery = await probeWith(start, findEnvironment(project, databases, start.env), options);
  for (let round = 1; round < MAX_ROUNDS; round++) {
    const { environment, exploration, failure, output, unset } = discovery;
    const hasPort = exploration !== null && exploration.port < FIRST_EPHEMERAL_PORT;
    if (hasPort && exploration.routes.every(({ status }) => status !== null && status < 500)) break;
    // Env-validation libraries read a copy of process.env, so the probe cannot record their reads. But their errors
    // name the missing variables.
    const mentionedNames = [failure, ...output].join('\n').match(/\b[A-Z][A-Z_]{3,}\b/g) ?? [];
    const isSet = (name: string): boolean => name in environment.inherited || name in environment.overrides;
    const names = [...unset, ...mentionedNames].filter(
      (name) => !isSet(name) && !(hasPort && /^[A-Z]*(?<!DB|DATABASE|REDIS)_?PORT$/.test(name)),
    );
    const newVariables = fillVariables(names, databases);
    if (Object.keys(newVariables).length === 0) break;
    const next = await probeWith(
      start,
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

async function probeWith(start: StartCommand, environment: Environment, options: DiscoveryOptions): Promise<Discovery> {
  const { project, databases, setupFile, signal } = options;
  const { sql, extensions, redis } = databases;
  const env = { ...environment.inherited, ...environment.overrides };
  const hints: Hints = {
    documentedRoutes: readOpenApiFile(project),
    paths: findPathLiterals(project.read(start.file)),
    ports: Object.entries(env).flatMap(([name, value]) =>
      /^(?:APP_|API_|HTTP_|SERVER_)?PORT$/.test(name) ? [Number(value)] : [],
    ),
  };
  const request = {
    file: resolve(project.folder, start.file),
    cwd: project.folder,
    args: start.args,
    env,
    preload: setupFile === null ? [] : [resolve(project.folder, setupFile)],
    postgres: databases.postgres ? { schema: sql === null ? [] : readSchema(project, sql), extensions } : null,
    redis,
    hints,
  };
  const result = await probe(project, request, signal);
  const routes =
    result.exploration?.routes.map((route) => ({ ...route, detail: summarize(redact(project, route.detail)) })) ?? [];
  return { ...result, exploration: result.exploration && { ...result.exploration, routes }, start, environment };
}

/** Returns the beginning of a response as one line without HTML. */
function summarize(text: string): string {
  return text
    .replace(/(?:<[^<>]*>|&nbsp;|[\p{Cc}\s])+/gu, ' ')
    .trim()
    .slice(0, MAX_DETAIL_LENGTH);
}

/** YAML is read with the service's own parser, if it has one. */
function readOpenApiFile(project: Project): Route[] {
  const file = project.files.find((each) => /(?:^|\/)(?:openapi|swagger)[\w.-]*\.(?:json|ya?ml)$/i.test(each));
  if (file === undefined) return [];
  if (file.endsWith('json')) return parseOpenApiRoutes(parseDocument(project.read(file)));
  const parser = project.resolvePackage('yaml') ?? project.resolvePackage('js-yaml');
  if (parser === null) return [];
  try {
    const { parse, load } = createRequire(import.meta.url)(parser);
    return parseOpenApiRoutes((parse ?? load)(project.read(file)));
  } catch {
    // The running service may still reveal its routes.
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
