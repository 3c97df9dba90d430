/**
 * Follows the README and the manual's first pages as a new user would: runs every command and sample verbatim, in order. Needs Linux, iproute2 and
 * access to the npm registry.
 */
import { execFileSync } from 'node:child_process';
import { cpSync, existsSync, mkdirSync, statSync, writeFileSync } from 'node:fs';
import { join, resolve } from 'node:path';
import { temporaryDirectory } from '@polder/test-support/directories';
import { isFullRun } from '@polder/test-support/seeds';
import { readRepoFile, root } from '@polder/test-support/tree';
import { afterAll, afterEach, beforeAll, describe, expect, test } from 'vitest';
import { pack } from '../../scripts/pack.ts';
import { canIsolateNetwork, Terminal } from '../system/terminal.test-support.ts';

const TIMEOUT_MS = 1_200_000;

type Step = { readonly command: string } | { readonly file: string; readonly code: string };

/**
 * The expected behavior of each README command. A command that starts a server is ready once its output matches
 * `readyOutput`. The server is then stopped, except for the `polder up` cluster, which the samples need.
 */
const EXPECTED: [command: RegExp, expected: { prints?: RegExp; exitCode?: number; readyOutput?: RegExp }][] = [
  [/^(mkdir|npm (ci|init|install))\b/, {}],
  [/^npm start$/, { prints: /elect a leader[^]*kill -9[^]*cut off[^]*tour PASSED/, readyOutput: /stays up/ }],
  [/^npm run fundamentals/, { prints: /leader/ }],
  [/^npm run example:partition$/, { prints: /strong: NoMajority\neventual: two\n/ }],
  [/^npm run example:shop$/, { prints: /^[1-9]\d* orders were accepted: 0 never shipped, 0 shipped twice/m }],
  [/^npx polder lab$/, { readyOutput: /http:\/\/127\.0\.0\.1:\d+/ }],
  [/^npx polder up /, { prints: /m1 +http:\/\/127\.0\.0\.1:2379/, readyOutput: /stays up/ }],
  [/^npx polder (put|fail|recover) /, {}],
  [/^npx polder get greeting$/, { prints: /hello/ }],
  [/^npx polder status$/, { prints: /leader/ }],
  [/^node lock\.mjs$/, { prints: /^fencing token \d+\n$/ }],
  [/^node counter\.mjs$/, { prints: /^1\n$/ }],
  [/^npx polder hunt --init$/, { prints: /program +server\.mjs[^]*guarantees\.\nRun it with/ }],
  [/^npx polder hunt --scenario /, { prints: /loses power[^]*visits\.json[^]*holds nothing/, exitCode: 1 }],
];

/**
 * Extracts a page's steps. A step is either a code sample or a command. A sample's first line gives its file name.
 * Commands come from code blocks and inline code.
 */
function parseSteps(page: string): Step[] {
  return [...page.matchAll(/^```(\w*)\n(.*?)^```|`((?:npm|npx|node|export) [^`]+)`/gms)].flatMap(
    ([, language, block, inlineCode]): Step[] => {
      const code = block ?? inlineCode ?? '';
      if (language === 'text') return [];
      if (language === 'js')
        return [{ file: /^\/\/ (\S+)\n/.exec(code)?.[1] ?? expect.fail(`No file name: ${code}`), code }];
      const commands = code.trim().split(/\n| && /);
      return commands.filter((command) => command !== 'npm test').map((command) => ({ command }));
    },
  );
}

const readSteps = (page: string): Step[] => parseSteps(readRepoFile(page));

/** Commits the files of this checkout, uncommitted changes included, to a new repository. */
function commitCheckoutTo(repository: string): void {
  const git = (cwd: string, ...args: string[]) => execFileSync('git', args, { cwd, encoding: 'utf8' });
  const files = git(root, 'ls-files', '-z', '--cached', '--others', '--exclude-standard').split('\0').slice(0, -1);
  for (const file of files) if (existsSync(join(root, file))) cpSync(join(root, file), join(repository, file));
  git(repository, 'init', '--quiet');
  git(repository, 'add', '--all');
  git(repository, '-c', 'user.name=Test', '-c', 'user.email=test@example.org', 'commit', '--quiet', '--message=All');
}

describe.runIf(canIsolateNetwork)('the README', () => {
  // Several lines begin with `npm ci` in the clone. Each would build everything again, so only the first runs.
  const steps = [
    ...readSteps('README.md'),
    ...readSteps('docs/start/install.md'),
    ...readSteps('docs/start/first-cluster.md'),
  ].filter((step, index) => index === 0 || !('command' in step) || step.command !== 'npm ci');
  const gitInstallIndex = steps.findIndex((step) => 'command' in step && step.command.includes('git+'));
  // The first installation runs every step. The others start a cluster, and run the samples that import the packages.
  const stepsAfterInstall = steps
    .slice(gitInstallIndex + 1)
    .filter((step) => isFullRun || 'file' in step || /^(node |npx polder up )/.test(step.command));
  let scratchDir: string;
  let terminal: Terminal;

  beforeAll(async () => {
    scratchDir = temporaryDirectory();
    commitCheckoutTo(join(scratchDir, 'origin'));
    terminal = await Terminal.open(scratchDir);
  });

  afterEach(() => terminal.interruptAll());

  afterAll(() => terminal.close());

  async function runCommand(command: string): Promise<void> {
    const [, expected] =
      EXPECTED.find(([pattern]) => pattern.test(command)) ?? expect.fail(`Unknown command: ${command}`);
    const { prints = /^/, exitCode = 0, readyOutput } = expected;
    const commandLine = command.replace('REPOSITORY_URL', `file://${scratchDir}/origin`);
    const child = terminal.start(commandLine, { needsRegistry: /^npm (ci|install)\b/.test(command) });
    if (readyOutput === undefined) expect(await child.exitCode, `${command}\n${child.output()}`).toBe(exitCode);
    else await child.waitForOutput(readyOutput);
    expect(child.output(), command).toMatch(prints);
    if (readyOutput !== undefined && !command.includes('polder up')) await terminal.interruptAll();
  }

  async function runSteps(selectedSteps: readonly Step[]): Promise<void> {
    for (const step of selectedSteps) {
      if ('file' in step) writeFileSync(join(terminal.directory, step.file), step.code);
      else if (step.command.startsWith('cd ')) terminal.directory = resolve(terminal.directory, step.command.slice(3));
      else if (step.command.startsWith('export PATH=')) await terminal.exportPath(step.command);
      else await runCommand(step.command);
    }
  }

  test('works in a fresh clone and in a sibling project, and npx does not rebuild', {
    timeout: TIMEOUT_MS,
  }, async () => {
    execFileSync('git', ['clone', '--quiet', 'origin', 'polder'], { cwd: scratchDir });
    terminal.directory = join(scratchDir, 'polder');
    const readBuildTimeMs = () => statSync(join(scratchDir, 'polder/packages/cli/dist/bundle/start.cjs')).mtimeMs;
    const firstNpxIndex = steps.findIndex((step) => 'command' in step && step.command.startsWith('npx '));
    await runSteps(steps.slice(0, firstNpxIndex));
    const firstBuildMs = readBuildTimeMs();
    await runSteps(steps.toSpliced(gitInstallIndex, 1).slice(firstNpxIndex));
    expect(readBuildTimeMs()).toBe(firstBuildMs);
  });

  test('works in a project that installs Polder from its git URL', { timeout: TIMEOUT_MS }, async () => {
    expect(gitInstallIndex).toBeGreaterThan(0);
    terminal.directory = join(scratchDir, 'elsewhere', 'project');
    mkdirSync(terminal.directory, { recursive: true });
    await runSteps([{ command: 'npm init -y' }, steps[gitInstallIndex], ...stepsAfterInstall]);
  });

  test('works in a project that installs the tarballs that npm would serve', { timeout: TIMEOUT_MS }, async () => {
    terminal.directory = join(scratchDir, 'packed');
    const tarballs = pack(join(terminal.directory, 'tarballs'), null);
    const installation = [{ command: 'npm init -y' }, { command: `npm install ${tarballs.join(' ')}` }];
    await runSteps([...installation, ...stepsAfterInstall]);
  });
});
