/** A simulated user terminal: a working directory, and a separate network namespace in which fixed ports are free. */
import { type ChildProcessWithoutNullStreams, spawn, spawnSync } from 'node:child_process';
import { once } from 'node:events';
import { delimiter, dirname, join } from 'node:path';

const UNSHARE_FLAGS = ['--user', '--map-root-user', '--net'];

/** Spares npm the requests that do not affect what it installs. */
const NPM_SETTINGS = {
  npm_config_prefer_offline: 'true',
  npm_config_audit: 'false',
  npm_config_fund: 'false',
  npm_config_update_notifier: 'false',
};

export const canIsolateNetwork = spawnSync('unshare', [...UNSHARE_FLAGS, 'ip', 'link', 'set', 'lo', 'up']).status === 0;

export interface RunningCommand {
  /** Everything printed so far, on both streams. */
  readonly output: () => string;
  /** Resolves with the exit code, once every process that shares the output has ended. */
  readonly exitCode: Promise<number | null>;
  /** Resolves when the output matches, and rejects if the command exits first. */
  readonly waitForOutput: (pattern: RegExp) => Promise<void>;
  /** Sends a signal to the whole process group, as a terminal does for Ctrl-C. */
  readonly signal: (name: NodeJS.Signals) => void;
}

export class Terminal {
  directory: string;
  readonly #env: NodeJS.ProcessEnv;
  readonly #namespaceHolder: ChildProcessWithoutNullStreams;
  readonly #runningCommands = new Set<RunningCommand>();

  private constructor(scratch: string, namespaceHolder: ChildProcessWithoutNullStreams) {
    this.directory = scratch;
    this.#namespaceHolder = namespaceHolder;
    // Drop the variables and PATH entries that npm and Vitest add, because a user's shell would not have them.
    const inherited = Object.entries(process.env).filter(
      ([name]) => !/^(npm_(?!config_registry)|VITEST|POLDER_)/.test(name),
    );
    const folders = (process.env['PATH'] ?? '').split(delimiter).filter((folder) => !folder.endsWith('.bin'));
    const PATH = [dirname(process.execPath), ...folders].join(delimiter);
    const overrides = { TMPDIR: scratch, XDG_STATE_HOME: join(scratch, 'state'), NO_COLOR: '1' };
    this.#env = { ...Object.fromEntries(inherited), ...NPM_SETTINGS, ...overrides, PATH };
  }

  static async open(scratch: string): Promise<Terminal> {
    // `cat` keeps the namespace alive until its stdin closes, so the namespace cannot outlive this process.
    const namespaceHolder = spawn('unshare', [
      ...UNSHARE_FLAGS,
      'sh',
      '-c',
      'ip link set lo up && echo up && exec cat',
    ]);
    await once(namespaceHolder.stdout, 'data');
    return new Terminal(scratch, namespaceHolder);
  }

  /**
   * Starts a command in the terminal's network namespace. With `needsRegistry`, the command uses the machine's network
   * instead, so that it can reach the npm registry.
   */
  start(command: string, { needsRegistry = false } = {}): RunningCommand {
    const nsenterPrefix = [
      'nsenter',
      `--target=${this.#namespaceHolder.pid}`,
      '--user',
      '--net',
      '--preserve-credentials',
    ];
    // Merge stderr into stdout, as a terminal does. With two streams, lines could be read out of order.
    const [program, ...args] = [...(needsRegistry ? [] : nsenterPrefix), 'sh', '-c', `exec 2>&1; ${command}`];
    const child = spawn(program, args, { cwd: this.directory, env: this.#env, detached: true });
    child.stdin.end();
    let output = '';
    let onOutput = (): void => undefined;
    for (const stream of [child.stdout, child.stderr]) {
      stream.setEncoding('utf8').on('data', (text: string) => {
        output += text;
        onOutput();
      });
    }
    const exitCode = once(child, 'close').then(([code]) => {
      this.#runningCommands.delete(running);
      return code as number | null;
    });
    const running: RunningCommand = {
      output: () => output,
      exitCode,
      waitForOutput: (pattern) =>
        new Promise((resolve, reject) => {
          onOutput = () => pattern.test(output) && resolve();
          onOutput();
          void exitCode.then((code) => reject(new Error(`"${command}" ended with ${code}:\n${output}`)));
        }),
      signal: (name) => void process.kill(-(child.pid as number), name),
    };
    this.#runningCommands.add(running);
    return running;
  }

  /** Runs `export PATH=…`, and keeps its effect for later commands. */
  async exportPath(command: string): Promise<void> {
    const { exitCode, output } = this.start(`${command} && printf %s "$PATH"`);
    if ((await exitCode) !== 0) throw new Error(`"${command}" failed:\n${output()}`);
    this.#env['PATH'] = output();
  }

  /** Sends Ctrl-C to each running command, and waits for them all to exit. */
  async interruptAll(): Promise<void> {
    const running = [...this.#runningCommands];
    for (const { signal } of running) signal('SIGINT');
    await Promise.all(running.map(({ exitCode }) => exitCode));
  }

  async close(): Promise<void> {
    await this.interruptAll();
    this.#namespaceHolder.stdin.end();
  }
}
