/** `polder hunt --init`: writes a first scenario for the service in a folder. */
import { existsSync, writeFileSync } from 'node:fs';
import { createRequire } from 'node:module';
import { dirname, join, relative, resolve, sep } from 'node:path';
import { CommandError, ExitCode, systemReason } from '../../exit-code.ts';
import { polderCommand, shellWord } from '../../shell-word.ts';
import type { Terminal } from '../../terminal.ts';
import { type Parse, type Route, type Service, serviceOf } from './service.ts';
import { type Start, startOf } from './start.ts';

export interface InitFlags {
  /** The service's file, or true if it is to be found. */
  readonly init: string | true;
  /** The file to write. */
  readonly scenario?: string;
  readonly json?: boolean;
}

/** Node runs this file as a module in every kind of project, and `tsc` leaves it alone. */
const SCENARIO = 'polder.scenario.mjs';
const USUAL_PORT = 3_000;

/** Throws a `CommandError` if there is no service, or if the scenario's file exists. */
export async function init(flags: InitFlags, terminal: Terminal, folder = process.cwd()): Promise<ExitCode> {
  const { scenario = SCENARIO } = flags;
  const start = startOf(folder, flags.init === true ? undefined : flags.init);
  const service = serviceOf(resolve(folder, start.file), await parser());
  const variable = service.portVariable ?? 'PORT';
  const port = portIn(start, variable, service) ?? service.port ?? USUAL_PORT;
  const isGuess = service.port === null && service.portVariable === null;
  const env = isGuess || service.portVariable !== null ? { ...start.env, [variable]: String(port) } : start.env;
  const routes = service.routes.length > 0 ? service.routes : [{ method: 'GET', path: '/' }];
  const path = resolve(folder, scenario);
  const file = relative(dirname(path), resolve(folder, start.file)).split(sep).join('/');
  create(path, scenario, scenarioText({ ...start, file, env }, port, routes));
  const missing = isInstalled('@polder/testing', path) ? [] : ['@polder/testing'];
  const lines = [
    `Wrote ${scenario} for:`,
    `  program  ${start.file} (${start.origin})`,
    `  port     ${port}${isGuess ? ' (a guess, because the code names none: correct it if it is wrong)' : ''}`,
    `  routes   ${service.routes.map(({ method, path: at }) => `${method} ${at}`).join(', ') || 'none found, so clients ask for GET /'}`,
    'It checks that the service neither crashes nor answers with a server error. Add what your service guarantees.',
    ...(missing.length === 0 ? [] : ['It imports @polder/testing: install that first.']),
    'Run it with:',
    `  ${polderCommand()} hunt --scenario ${shellWord(scenario)} --seeds 20`,
  ];
  const json = { scenario, program: start.file, port, routes: service.routes, missing };
  terminal.data(flags.json === true ? JSON.stringify(json) : lines.join('\n'));
  return ExitCode.ok;
}

/** Returns the port that the start script sets, or null. */
function portIn({ env, args }: Start, variable: string, { port, portVariable }: Service): number | null {
  const flag = /(?:^| )(?:--port|-p)[= ](\d+)/.exec(args.join(' '))?.[1];
  const text = flag ?? (portVariable !== null || port === null ? env[variable] : undefined) ?? '';
  return /^\d{1,5}$/.test(text) ? Number(text) : null;
}

async function parser(): Promise<Parse> {
  try {
    return (await import('rolldown/parseAst')).parseAst;
  } catch (cause) {
    const sentence = 'The simulator reads Node programs with the package rolldown';
    throw new CommandError(ExitCode.unknown, `${sentence}. Install it: npm install --save-dev rolldown`, { cause });
  }
}

function isInstalled(name: string, importer: string): boolean {
  return (createRequire(importer).resolve.paths(name) ?? []).some((modules) => existsSync(join(modules, name)));
}

function create(path: string, name: string, text: string): void {
  try {
    writeFileSync(path, text, { flag: 'wx' });
  } catch (cause) {
    const message =
      Object(cause).code === 'EEXIST'
        ? `${name} exists already, and is unchanged. Name another file with --scenario.`
        : `Cannot write ${name}: ${systemReason(cause)}`;
    throw new CommandError(ExitCode.unknown, message, { cause });
  }
}

function scenarioText({ file, args, env }: Start, port: number, routes: readonly Route[]): string {
  const url = `./${file.split('/').map(encodeURIComponent).join('/')}`.replace(/^\.\/\.\.\//, '../');
  const options = [
    ...(args.length === 0 ? [] : [`  args: () => ${literal(args)},\n`]),
    ...(Object.keys(env).length === 0 ? [] : [`  env: () => (${literal(env)}),\n`]),
  ];
  return `import { check, crash, direct, disk, pause, program, scenario, seconds, swarm } from '@polder/testing';

// What clients ask. The bodies are guesses. A parameter such as :id becomes 1, 2 or 3, so that clients meet.
const routes = [
${routes.map((route) => `  ${literal(route)},`).join('\n')}
];

const replicas = await program(new URL(${literal(url)}, import.meta.url), {
  // With more members, the processes reach each other as member-1, member-2 and so on.
  members: 1,
${options.join('')}  operation: async ({ f: method, key: path, value: body }, { fetch }) => {
    const json = body === null ? {} : { headers: { 'content-type': 'application/json' }, body: JSON.stringify(body) };
    const response = await fetch(\`http://localhost:${port}\${path}\`, { method, redirect: 'manual', ...json });
    return { status: response.status, body: await response.text() };
  },
});

const requests = direct('requests', 'none', ({ draw }) => {
  const { method, path, body = null } = routes[draw(routes.length)];
  return { f: method, key: path.replace(/:\\w+/g, () => 1 + draw(3)), value: body };
});

// Add checks like this one for what your service guarantees, such as "no id is given out twice".
const noServerError = check('No server error', (history) => {
  const wrong = history.find(({ type, value }) => type === 'ok' && !(value.status < 500));
  if (wrong === undefined) return { result: 'valid', sentence: '' };
  return { result: 'invalid', sentence: \`\${wrong.f} \${wrong.key} was answered with \${wrong.value.status}\` };
});

// With more members, add the faults partition() and network.any().
export default scenario({ replicas, troubleUs: seconds(1) })
  .workload(requests)
  .faults(swarm(crash(), pause(), disk.slow()))
  .check(noServerError);
`;
}

/** Writes plain JSON as code. Text from the service stays text. */
function literal(value: unknown): string {
  if (typeof value === 'string') return /^[ -&(-[\]-~]*$/.test(value) ? `'${value}'` : JSON.stringify(value);
  if (Array.isArray(value)) return `[${value.map(literal).join(', ')}]`;
  if (typeof value !== 'object' || value === null) return String(value);
  const fields = Object.entries(value).map(
    ([key, each]) => `${/^[a-z_$][\w$]*$/i.test(key) ? key : literal(key)}: ${literal(each)}`,
  );
  return fields.length === 0 ? '{}' : `{ ${fields.join(', ')} }`;
}
