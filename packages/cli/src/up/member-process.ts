/** Runs one member as a child process. Signals are sent through the process handle, never by process name. */
import { type ChildProcess, spawn } from 'node:child_process';
import { closeSync, fstatSync, openSync, statSync } from 'node:fs';
import { constants } from 'node:os';
import { fileURLToPath } from 'node:url';
import { CommandError, ExitCode } from '../exit-code.ts';
import { readLogTail } from '../files/text-file.ts';
import { polderCommand, shellQuote } from '../shell-command.ts';

const STOP_TIMEOUT_MS = 5_000;
/** Large enough for several messages with stack traces. */
const LOG_TAIL_BYTES = 16_384;

const PROGRAM = fileURLToPath(new URL('../../bin/polder.js', import.meta.url));

/**
 * Removes POLDER_ variables, so that members read only their configuration files. For example, POLDER_DATA would give
 * every member the same directory. Also removes ETCD_ variables, beside some of which a member does not start.
 */
export function memberEnvironment(environment: NodeJS.ProcessEnv): NodeJS.ProcessEnv {
  return Object.fromEntries(Object.entries(environment).filter(([name]) => !/^(POLDER|ETCD)_/.test(name)));
}

/** A program to run instead of `polder serve`. It exchanges IPC messages with this process. */
export interface CustomProgram {
  readonly path: string;
  readonly arguments: readonly string[];
  readonly onMessage: (message: unknown) => void;
}

export class MemberProcess {
  readonly name: string;
  readonly logPath: string;
  readonly #configPath: string;
  readonly #customProgram: CustomProgram | null;
  readonly #onExit: (member: MemberProcess, code: number | null) => void;
  #child: ChildProcess | null = null;
  #isPaused = false;
  /** Size of the log when the process was last started, so that only newer messages are shown. */
  #logStartBytes = 0;

  constructor(
    name: string,
    configPath: string,
    logPath: string,
    onExit: (member: MemberProcess, code: number | null) => void,
    customProgram: CustomProgram | null = null,
  ) {
    this.name = name;
    this.logPath = logPath;
    this.#configPath = configPath;
    this.#onExit = onExit;
    this.#customProgram = customProgram;
  }

  get pid(): number | null {
    return this.#child?.pid ?? null;
  }

  get isPaused(): boolean {
    return this.#isPaused;
  }

  /** Starts the member. It stops when its standard input ends, so it never outlives `polder up`. */
  start(): void {
    if (this.#child !== null) throw new CommandError(ExitCode.failure, `${this.name} is already running.`);
    const logFd = openSync(this.logPath, 'a', 0o600);
    this.#logStartBytes = fstatSync(logFd).size;
    const customProgram = this.#customProgram;
    const command =
      customProgram === null
        ? [PROGRAM, 'serve', '--config', this.#configPath, '--stop-with-stdin', '--list-is-maintained']
        : [customProgram.path, this.#configPath, ...customProgram.arguments];
    const child = spawn(process.execPath, command, {
      stdio: ['pipe', logFd, logFd, ...(customProgram === null ? [] : (['ipc'] as const))],
      env: memberEnvironment(process.env),
    });
    closeSync(logFd);
    if (customProgram !== null) child.on('message', customProgram.onMessage);
    child.stdin?.on('error', () => undefined);
    child.once('error', () => this.#onChildExit(child, null));
    child.once('exit', (code) => this.#onChildExit(child, code));
    this.#child = child;
    this.#isPaused = false;
  }

  /** Sends an IPC message to a `CustomProgram`. A paused process reads it when it resumes. */
  send(message: object): void {
    // Errors are ignored, because the process may have exited in the meantime.
    if (this.#child?.connected === true) this.#child.send(message, () => undefined);
  }

  /** Sends SIGKILL, so the member cannot write anything more. */
  async kill(): Promise<void> {
    const child = this.#requireChild();
    const exit = waitForExit(child);
    child.kill('SIGKILL');
    await exit;
  }

  pause(): void {
    if (this.#isPaused) throw new CommandError(ExitCode.failure, `${this.name} is already paused.`);
    if (!('SIGSTOP' in constants.signals)) {
      throw new CommandError(
        ExitCode.failure,
        `This system cannot pause processes. To kill ${this.name}, run: ${polderCommand()} fail ${shellQuote(this.name)}`,
      );
    }
    this.#requireChild().kill('SIGSTOP');
    this.#isPaused = true;
  }

  resume(): void {
    if (!this.#isPaused) throw new CommandError(ExitCode.failure, `${this.name} is not paused.`);
    this.#requireChild().kill('SIGCONT');
    this.#isPaused = false;
  }

  /**
   * Stops the member gracefully by closing its stdin, which works on all platforms. Sends SIGKILL if the member takes
   * too long to exit.
   */
  async stop(): Promise<void> {
    const child = this.#child;
    if (child === null) return;
    const exit = waitForExit(child);
    child.stdin?.end();
    // A paused process notices the end of its input only after SIGCONT.
    if (this.#isPaused) child.kill('SIGCONT');
    const timer = setTimeout(() => child.kill('SIGKILL'), STOP_TIMEOUT_MS);
    await exit;
    clearTimeout(timer);
  }

  logTail(): string {
    try {
      const newBytes = statSync(this.logPath).size - this.#logStartBytes;
      return readLogTail(this.logPath, Math.min(newBytes, LOG_TAIL_BYTES)).trim();
    } catch {
      return '';
    }
  }

  #requireChild(): ChildProcess {
    if (this.#child === null)
      throw new CommandError(
        ExitCode.failure,
        `${this.name} is not running. Start it with: ${polderCommand()} recover ${shellQuote(this.name)}`,
      );
    return this.#child;
  }

  #onChildExit(child: ChildProcess, code: number | null): void {
    if (this.#child !== child) return;
    this.#child = null;
    this.#isPaused = false;
    this.#onExit(this, code);
  }
}

function waitForExit(child: ChildProcess): Promise<void> {
  if (child.exitCode !== null || child.signalCode !== null) return Promise.resolve();
  return new Promise((resolve) => child.once('exit', () => resolve()));
}
