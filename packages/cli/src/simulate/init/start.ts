/** Determines statically how the service in a folder starts: its entry file, arguments and environment. */
import { CommandError, ExitCode } from '../../exit-code.ts';
import type { Project } from './project.ts';

export interface StartCommand {
  /** The entry file, relative to the folder, with forward slashes. */
  readonly file: string;
  readonly args: readonly string[];
  readonly env: Readonly<Record<string, string>>;
  /** A human-readable note on where the file was found. */
  readonly origin: string;
}

const START_SCRIPT_NAMES = ['start', 'start:prod', 'serve', 'dev', 'start:dev'];
const COMMON_ENTRY_FILES = ['server', 'src/server', 'index', 'src/index', 'app', 'src/app', 'main', 'src/main'];
const RUNNERS = /^(?:node|nodemon|tsx|ts-node(?:-dev|-esm)?|babel-node|bun|pm2(?:-runtime)?|nest|fastify)$/;
/** Flags of these runners whose value is the next word. */
const FLAG_WITH_VALUE = /^(?:-[rewP]|--(?:require|import|loader|env-file|ext|ignore|project|tsconfig|watch-path))$/;
/** Limits recursion, because scripts may call each other in a cycle. */
const MAX_DEPTH = 5;

/** Returns the candidate start commands, most likely first. Throws a `CommandError` if there are none. */
export function findStartCommands(project: Project, explicitEntryFile?: string): [StartCommand, ...StartCommand[]] {
  const toCommands = (path: string, origin: string): StartCommand[] =>
    project.findSourceAndCompiled(path).map((file) => ({ file, args: [], env: {}, origin }));
  const candidates =
    explicitEntryFile === undefined
      ? [
          ...START_SCRIPT_NAMES.map((name) => findInScript(project, name, 0)),
          project.main === null ? [] : toCommands(project.main, '"main" of package.json'),
          ...COMMON_ENTRY_FILES.map((path) => toCommands(path, 'guessed by its name')),
        ]
      : [
          toCommands(explicitEntryFile, 'as given').filter(
            ({ file }) => file === project.resolveModule(explicitEntryFile),
          ),
          toCommands(explicitEntryFile, 'as given'),
        ];
  const [first, ...others] = candidates.find(({ length }) => length > 0) ?? [];
  if (first !== undefined) return [first, ...others];
  const reason =
    explicitEntryFile === undefined
      ? `${project.folder} has no service: no script of package.json starts a file with Node, and there is no server.js, index.js or the like`
      : `${explicitEntryFile} does not exist`;
  throw new CommandError(ExitCode.usage, `${reason}. Specify the entry file, as in --init src/server.ts.`);
}

/** Finds the start commands in a script. Scans backwards, because earlier commands are usually preparatory steps. */
function findInScript(project: Project, name: string, depth: number): StartCommand[] {
  const script = project.scripts[name];
  if (script === undefined || depth > MAX_DEPTH) return [];
  for (const command of script.split(/&&|\|\|?|;/).reverse()) {
    const words = (command.match(/(?:"[^"]*"|'[^']*'|[^\s"'])+/g) ?? []).map((word) => word.replace(/["']/g, ''));
    const runnerIndex = words.findIndex((word) => RUNNERS.test(word) || /^(?:npm|pnpm|yarn)$/.test(word));
    if (runnerIndex < 0) continue;
    // Skip assignments that need shell expansion.
    const assignments = words
      .slice(0, runnerIndex)
      .flatMap((word) => (/^\w+=[^$`]*$/.test(word) ? [word.split(/=(.*)/s, 2)] : []));
    const [runner = '', ...rest] = words.slice(runnerIndex);
    const commands = RUNNERS.test(runner)
      ? parseRunnerArgs(project, runner, rest).map((each) => ({ ...each, env: {}, origin: `the script "${name}"` }))
      : findInScript(project, rest.find((word) => word !== 'run' && !word.startsWith('-')) ?? '', depth + 1);
    if (commands.length > 0)
      return commands.map((each) => ({ ...each, env: { ...Object.fromEntries(assignments), ...each.env } }));
  }
  return [];
}

function parseRunnerArgs(
  project: Project,
  runner: string,
  words: readonly string[],
): Pick<StartCommand, 'file' | 'args'>[] {
  const withArgs = (path: string, args: readonly string[]) =>
    project.findSourceAndCompiled(path).map((file) => ({ file, args }));
  if (runner === 'nest') return withArgs('src/main', []);
  // A project scaffolded by Fastify exports only a plugin. The Fastify CLI starts the server, so it is the entry file.
  if (runner === 'fastify')
    return withArgs(
      'node_modules/fastify-cli/cli.js',
      words.filter((word) => !/^(?:-w|--watch)$/.test(word)),
    );
  for (const [i, word] of words.entries()) {
    if (word.startsWith('-') || FLAG_WITH_VALUE.test(words[i - 1] ?? '')) continue;
    const commands = withArgs(word === '.' ? (project.main ?? 'index') : word, words.slice(i + 1));
    if (commands.length > 0) return commands;
  }
  return [];
}
