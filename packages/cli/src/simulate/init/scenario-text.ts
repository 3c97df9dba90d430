/** Generates the source code of a starter scenario. */
import { type Databases, DOWN_SECTION } from './databases.ts';
import type { Environment, Variables } from './environment.ts';
import { type Exploration, isSuccess, type LoginFlow, type TriedRoute } from './explorer.ts';
import { type Substitutions, toLiteral, toLiteralField } from './literal.ts';
import type { Route } from './routes.ts';
import type { StartCommand } from './start.ts';

export interface ScenarioPlan {
  readonly startCommand: StartCommand;
  readonly environment: Environment;
  /** Variables of `.env` that the scenario must refer to by name. */
  readonly credentials: Variables;
  readonly databases: Databases;
  readonly exploration: Exploration;
  /** The module that runs the database migrations, or null. Like all paths in a plan, it is relative to the project. */
  readonly setupFile: string | null;
}

/**
 * Whether the route fails even without injected faults. The generated scenario comments out such routes, because they
 * would always stop `polder hunt` at the first seed.
 */
export function isBroken({ status }: TriedRoute): boolean {
  return status === null || status >= 500;
}

/** `toUrlLiteral` converts a project path to a quoted URL, relative to the scenario file. */
export function generateScenario(plan: ScenarioPlan, toUrlLiteral: (path: string) => string): string {
  const { databases, environment, exploration } = plan;
  const importNames = ['check', 'crash', 'directWorkload', 'disk', 'pause', 'program', 'scenario', 'seconds', 'swarm'];
  const servers = (['postgres', 'redis'] as const).filter((name) => databases[name]);
  const substitutions = findSubstitutions(plan);
  const readsDotEnv = environment.files.includes('.env') || substitutions.length > 0;
  const parsesEnv = readsDotEnv || environment.files.length > 0;
  const readsFiles = databases.sqlFiles !== null || parsesEnv;
  const hasGlob = databases.sqlFiles?.glob.includes('*') === true;
  const imports = [
    readsFiles &&
      `import { ${readsDotEnv ? 'existsSync, ' : ''}${hasGlob ? 'globSync, ' : ''}readFileSync } from 'node:fs';`,
    hasGlob && "import { fileURLToPath } from 'node:url';",
    parsesEnv && "import { parseEnv } from 'node:util';",
    `import { ${[...importNames, ...servers].sort().join(', ')} } from '@polder/testing';`,
  ];
  return `${joinLines(imports)}

${joinLines([
  readsFiles && `const root = new URL(${toUrlLiteral('')}, import.meta.url);`,
  readsFiles && "const read = (file) => readFileSync(new URL(file, root), 'utf8');",
  readsDotEnv && "const dotEnv = existsSync(new URL('.env', root)) ? parseEnv(read('.env')) : {};",
  generateSchema(databases),
  readsFiles && '',
  generateRoutes(exploration.routes, substitutions),
  '',
  generateProgram(plan, toUrlLiteral),
])}

${generateHttpHelpers(exploration, substitutions)}

const requests = directWorkload('requests', 'none', ({ draw, fresh, known }) => {
  const { method, path, body = null } = routes[draw(routes.length)];
  const key = path.replace(/:(\\w+)/g, (_, name, at) => {
    const latest = known(path.slice(0, at - 1))?.value.body ?? '';
    return new RegExp(\`"(?:\${name}|id)":"?([\\\\w-]+)\`).exec(latest)?.[1] ?? 1 + draw(3);
  });
  return { f: method, key, value: withNumber(body, fresh()) };
});

// Add a check like this one for each guarantee of your service, such as "no id is given out twice".
const noServerError = check('No server error', (history) => {
  const wrong = history.find(({ type, value }) => type === 'ok' && !(value.status < 500));
  if (wrong === undefined) return { result: 'valid', sentence: '' };
  return { result: 'invalid', sentence: \`\${wrong.f} \${wrong.key} was answered with \${wrong.value.status}\` };
});

// With more members, add the faults partition() and network.any().
export default scenario({ replicas, faultPhaseUs: seconds(${1 + Math.floor(exploration.startupMs / 500)}) })
  .workload(requests)
  .faults(swarm(crash(), pause(), disk.slow()))
  .check(noServerError);
`;
}

/** Returns references to the credentials that occur in requests, such as the token in a webhook's path. */
function findSubstitutions({ credentials, exploration }: ScenarioPlan): Substitutions {
  const requests = JSON.stringify(exploration);
  return Object.entries(credentials)
    .flatMap(([name, value]): Substitutions => {
      const reference = `dotEnv[${toLiteral(name)}]`;
      const queryValue = String(new URLSearchParams({ '': value })).slice(1);
      return [
        [value, reference],
        [queryValue, `encodeURIComponent(${reference})`],
      ];
    })
    .filter(([text]) => requests.includes(JSON.stringify(text).slice(1, -1)));
}

function joinLines(lines: readonly (string | false)[]): string {
  return lines.filter((line) => line !== false).join('\n');
}

function generateRoute({ method, path, body }: Route, substitutions: Substitutions): string {
  return toLiteral({ method, path, ...(body !== undefined && { body }) }, substitutions);
}

function generateRoutes(routes: readonly TriedRoute[], substitutions: Substitutions): string {
  const areAllBroken = routes.every(isBroken);
  const lines = routes.map((route) => {
    // The text of a response may contain secrets, and the scenario goes into version control.
    const trailingComment = isSuccess(route) ? '' : ` // ${route.status ?? 'No response'}`;
    return `  ${isBroken(route) && !areAllBroken ? '// ' : ''}${generateRoute(route, substitutions)},${trailingComment}`;
  });
  return `// The requests that clients send. {n} becomes a unique number. A parameter such as :id comes from the parent path's latest response,
// or else is 1, 2 or 3. A comment shows the status of a trial request that did not succeed.
const routes = [
${lines.join('\n')}
];`;
}

function generateSchema({ sqlFiles }: Databases): string | false {
  if (sqlFiles === null) return false;
  if (!sqlFiles.glob.includes('*')) return `const schema = read(${toLiteral(sqlFiles.glob)});`;
  return `const schema = globSync(${toLiteral(sqlFiles.glob)}, { cwd: fileURLToPath(root) })
  .sort((a, b) => a.localeCompare(b, 'en', { numeric: true }))
  .map((file) => read(file)${sqlFiles.hasDownSections ? `.split(${DOWN_SECTION})[0]` : ''});`;
}

function generateProgram(
  { startCommand, environment, databases, exploration, setupFile }: ScenarioPlan,
  toUrlLiteral: (path: string) => string,
): string {
  const url = (path: string): string => `new URL(${toUrlLiteral(path)}, import.meta.url)`;
  const postgresOptions = [
    ...(databases.sqlFiles === null ? [] : ['schema']),
    ...(databases.extensions.length === 0 ? [] : [toLiteralField('extensions', databases.extensions)]),
    'reliable: true',
  ];
  const hosts = [
    ...(databases.postgres ? [`db: postgres({ ${postgresOptions.join(', ')} })`] : []),
    ...(databases.redis ? ['redis: redis({ reliable: true })'] : []),
  ];
  const variables = [
    ...environment.files.map((file) => (file === '.env' ? '...dotEnv' : `...parseEnv(read(${toLiteral(file)}))`)),
    ...Object.entries(environment.overrides).map(([name, value]) => toLiteralField(name, value)),
  ];
  const sessionArgument = exploration.login === null ? '' : ', await session(fetch)';
  return joinLines([
    `const replicas = await program(${url(startCommand.file)}, {`,
    '  // With more members, the processes reach each other as member-1, member-2 and so on.',
    '  members: 1,',
    startCommand.file.includes('node_modules/') && `  cwd: ${url('')},`,
    hosts.length > 0 && '  // Without `reliable`, faults hit the database, too.',
    hosts.length > 0 && `  hosts: { ${hosts.join(', ')} },`,
    setupFile !== null && `  preload: [${url(setupFile)}],`,
    startCommand.args.length > 0 && `  args: () => ${toLiteral(startCommand.args)},`,
    variables.length > 0 && `  env: () => ({\n${variables.map((variable) => `    ${variable},\n`).join('')}  }),`,
    '  operation: async ({ f: method, key: path, value: body }, { fetch }) => {',
    `    const response = await send(fetch, { method, path, body }${sessionArgument});`,
    '    return { status: response.status, body: await response.text() };',
    '  },',
    '});',
  ]);
}

function generateHttpHelpers({ port, login }: Exploration, substitutions: Substitutions): string {
  return `const withNumber = (body, n) => JSON.parse(JSON.stringify(body).replaceAll('{n}', n));

function send(fetch, { method, path, body }, headers = {}) {
  const json = body === null ? {} : { headers: { ...headers, 'content-type': 'application/json' }, body: JSON.stringify(body) };
  return fetch(\`http://localhost:${port}\${path}\`, { method, headers, redirect: 'manual', ...json });
}${login === null ? '' : `\n\n${generateLogin(login, substitutions)}`}`;
}

function generateLogin({ signUpRoute, loginRoute, token }: LoginFlow, substitutions: Substitutions): string {
  const toArguments = ({ path, body }: Route): string =>
    `${toLiteral(path, substitutions)}, ${toLiteral(body ?? {}, substitutions)}`;
  const tokenAccessor = token?.path
    .map((name) => (/^[a-z_]\w*$/i.test(name) ? `.${name}` : `[${toLiteral(name)}]`))
    .join('');
  const headers =
    token === null
      ? "{ cookie: response.headers.getSetCookie().map((each) => each.split(';')[0]).join('; ') }"
      : `{ authorization: \`${token.scheme} \${(await response.json())${tokenAccessor}}\` }`;
  return `async function logIn(fetch) {
  // The account is new each time, because clients may have changed or deleted the previous one.
  const n = Date.now() % 1e8;
  const post = (path, body) => send(fetch, { method: 'POST', path, body: withNumber(body, n) });
  await (await post(${toArguments(signUpRoute)})).text();
  const response = await post(${toArguments(loginRoute)});
  if (response.status >= 400) throw new Error(\`The login was answered with \${response.status}\`);
  return ${headers};
}

// Clients share one account. A member that starts or restarts gets a new \`fetch\`, so clients log in again and runs share no state.
const sessions = new WeakMap();
function session(fetch) {
  if (!sessions.has(fetch)) sessions.set(fetch, logIn(fetch));
  return sessions.get(fetch).catch((error) => {
    sessions.delete(fetch);
    throw error;
  });
}`;
}
