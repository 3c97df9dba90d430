/** `polder hunt --init`: writes a first scenario for the service in a folder. */
import { existsSync, rmSync, writeFileSync } from 'node:fs';
import { createRequire } from 'node:module';
import { dirname, join, relative, resolve, sep } from 'node:path';
import { stripVTControlCharacters } from 'node:util';
import { CommandError, ExitCode, systemReason } from '../../exit-code.ts';
import { polderCommand, shellQuote } from '../../shell-command.ts';
import type { Terminal } from '../../terminal.ts';
import { type Databases, findDatabases } from './databases.ts';
import { type Discovery, discover } from './discovery.ts';
import { readCredentials } from './environment.ts';
import { type Exploration, isSuccess, type TriedRoute } from './explorer.ts';
import { toLiteral } from './literal.ts';
import { Project } from './project.ts';
import { generateScenario, isBroken } from './scenario-text.ts';
import { findStartCommands } from './start.ts';

export interface InitFlags {
  /** The service's entry file, or true to detect it. */
  readonly init: string | true;
  /** The file to write. */
  readonly scenario?: string;
  readonly json?: boolean;
}

/** An .mjs file is an ES module in every kind of project, and `tsc` ignores it. */
const DEFAULT_SCENARIO_FILE = 'polder.scenario.mjs';
const SETUP_HEADER = '// Applies the migrations. It runs in the simulator, before each start of the service.\n';
const STAGGER_CODE = `// Members start at staggered times, so that they do not race to create the tables.
await new Promise((done) => setTimeout(done, 250 * (process.env.MEMBER - 1)));
`;
const DEFAULT_PORT = 3_000;
const MAX_LINE_LENGTH = 300;

/**
 * Throws a `CommandError` if there is no service, or if the scenario file already exists. If the service fails to start
 * in the simulator, a scenario is still written, so that the user can fix it by hand.
 */
export async function init(
  flags: InitFlags,
  terminal: Terminal,
  signal: AbortSignal,
  folder = process.cwd(),
): Promise<ExitCode> {
  const { scenario = DEFAULT_SCENARIO_FILE } = flags;
  const project = new Project(folder);
  const startCommands = findStartCommands(project, flags.init === true ? undefined : flags.init);
  const databases = findDatabases(project);
  const path = resolve(folder, scenario);
  const toUrlLiteral = (file: string): string =>
    toLiteral(relativeUrl(dirname(path), resolve(folder, file), file === ''));
  const setupName = `${scenario.replace(/(?:\.scenario)?\.\w+$/, '')}.setup.mjs`;
  // Keep an existing setup file: the user may have written or edited it before rerunning --init.
  const hasSetup = project.has(setupName);
  const setupFile = hasSetup || databases.generateSetupCode !== null ? setupName : null;
  const createdFiles: string[] = [];
  const create = (name: string, text: string): void => {
    createFile(resolve(folder, name), name, text);
    createdFiles.push(name);
  };
  let discovery: Discovery;
  try {
    // Create an empty file first, to reserve the name before the slow discovery.
    create(scenario, '');
    if (!hasSetup && databases.generateSetupCode !== null)
      create(setupName, generateSetup(databases.generateSetupCode(toUrlLiteral), databases.postgres));
    terminal.progress(`Starting ${startCommands[0].file} in the simulator.`);
    discovery = await discover({ project, startCommands, databases, setupFile, signal });
  } catch (cause) {
    for (const name of createdFiles) rmSync(resolve(folder, name));
    throw signal.aborted ? new CommandError(ExitCode.unknown, 'Interrupted. No file was written.', { cause }) : cause;
  }
  const exploration = discovery.exploration ?? guessExploration(discovery);
  const credentials = readCredentials(project);
  writeFileSync(path, generateScenario({ ...discovery, credentials, databases, exploration, setupFile }, toUrlLiteral));
  const missingPackages = isInstalled('@polder/testing', path) ? [] : ['@polder/testing'];
  const todo = [
    ...listTodo(discovery),
    ...databases.listManualSteps(setupName),
    ...missingPackages.map((name) => `The scenario imports ${name}: install that first.`),
  ];
  const lines = [
    `Wrote ${createdFiles.join(' and ')} for:`,
    ...formatSummary(discovery, exploration, databases),
    ...(todo.length === 0 ? [] : ['Left to do:', ...todo.map((each) => `  - ${each}`)]),
    'The scenario checks that the service never crashes or returns a 5xx status. Add checks for your own guarantees.',
    'Run it with:',
    `  ${polderCommand()} hunt --scenario ${shellQuote(scenario)} --seeds 20`,
  ];
  const hasStarted = discovery.exploration !== null;
  const json = {
    scenario,
    program: discovery.startCommand.file,
    port: exploration.port,
    routes: discovery.exploration?.routes ?? [],
    missing: missingPackages,
    started: hasStarted,
    todo,
  };
  terminal.data(flags.json === true ? JSON.stringify(json) : lines.join('\n'));
  return ExitCode.ok;
}

/**
 * Returns the contents of the setup file. If the members (the simulated instances of the service) share a database, the
 * file staggers their startup, because concurrent migrations of an empty database would race.
 */
function generateSetup(code: string, isDatabaseShared: boolean): string {
  return SETUP_HEADER + (isDatabaseShared ? code.replace('\n\n', `\n\n${STAGGER_CODE}\n`) : code);
}

/** Returns a guessed port and a placeholder route, for a service that did not start and so could not be probed. */
function guessExploration({ environment: { fileVariables, overrides } }: Discovery): Exploration {
  const { PORT, APP_PORT } = { ...fileVariables, ...overrides };
  const routes = [{ method: 'GET', path: '/', status: null, detail: 'the service did not start' }];
  return { port: Number(PORT ?? APP_PORT) || DEFAULT_PORT, startupMs: 0, login: null, routes };
}

function formatSummary(discovery: Discovery, { port, login, routes }: Exploration, databases: Databases): string[] {
  const { postgres, usesSqlite, redis, migratorDescription } = databases;
  const hasStarted = discovery.exploration !== null;
  const rows = {
    program: `${discovery.startCommand.file} (${discovery.startCommand.origin})`,
    port: `${port}${hasStarted ? '' : ' (a guess)'}`,
    env: discovery.environment.files.join(', '),
    database: [postgres && 'PostgreSQL', usesSqlite && 'SQLite', redis && 'Redis'].filter(Boolean).join(', '),
    tables: migratorDescription,
    login: login && `POST ${login.signUpRoute.path}, then POST ${login.loginRoute.path}`,
    routes:
      hasStarted &&
      `${routes.filter(isSuccess).length} of ${routes.length} succeeded: ${formatRoutes(routes.filter(isSuccess)) || 'none'}`,
  };
  return Object.entries(rows).flatMap(([name, value]) => (value ? [`  ${name.padEnd(8)} ${value}`] : []));
}

function listTodo({ exploration, failure, output, environment }: Discovery): string[] {
  if (exploration === null) {
    const variables = Object.entries({ ...environment.fileVariables, ...environment.overrides });
    const emptyNames = variables.flatMap(([name, value]) => (value === '' ? [name] : []));
    const printedLines = output
      .map((line) => `\n      ${stripVTControlCharacters(line).slice(0, MAX_LINE_LENGTH)}`)
      .join('');
    return [
      `The service did not start in the simulator: ${failure}${printedLines && `\n    It printed:${printedLines}`}`,
      ...(emptyNames.length === 0
        ? []
        : [`These variables are empty: ${emptyNames.join(', ')}. Set the required ones in .env.`]),
      'Edit the scenario by hand, or fix the startup error, delete the scenario and rerun --init to discover routes.',
    ];
  }
  const { routes, login } = exploration;
  const isDenied = ({ status }: TriedRoute): boolean => status === 401 || status === 403;
  const groups = [
    [
      routes.filter(isBroken),
      'These routes failed with no faults injected: a bug, or a missing table, variable or host',
    ],
    [routes.filter(isDenied), login === null ? 'Add credentials in `send` for' : 'The account has no access to'],
    [
      routes.filter((each) => !isSuccess(each) && !isBroken(each) && !isDenied(each)),
      'Correct the body or the parameters of',
    ],
  ] as const;
  const todo = groups.flatMap(([group, advice]) =>
    group.length === 0 ? [] : [`${advice}:${group.map(formatFailure).join('')}`],
  );
  const writes = routes.filter(({ method }) => method !== 'GET');
  if (writes.length > 0 && !writes.some(isSuccess))
    todo.push('No write succeeded. Until one does, a search tests only reads.');
  return todo;
}

function formatFailure({ method, path, status, detail }: TriedRoute): string {
  return `\n      ${method} ${path}: ${status ?? 'no response:'} ${detail}`.trimEnd();
}

function formatRoutes(routes: readonly TriedRoute[]): string {
  return routes.map(({ method, path }) => `${method} ${path}`).join(', ');
}

function relativeUrl(from: string, to: string, isFolder: boolean): string {
  const segments = relative(from, to).split(sep).filter(Boolean).map(encodeURIComponent);
  return [...(segments[0] === '..' ? [] : ['.']), ...segments, ...(isFolder ? [''] : [])].join('/');
}

function isInstalled(name: string, importer: string): boolean {
  return (createRequire(importer).resolve.paths(name) ?? []).some((modules) => existsSync(join(modules, name)));
}

function createFile(path: string, name: string, text: string): void {
  try {
    writeFileSync(path, text, { flag: 'wx' });
  } catch (cause) {
    const message =
      Object(cause).code === 'EEXIST'
        ? `${name} already exists and was left unchanged. Choose another file with --scenario.`
        : `Cannot write ${name}: ${systemReason(cause)}`;
    throw new CommandError(ExitCode.unknown, message, { cause });
  }
}
