/** One member as a child process. It is killed by its handle, never by name. */
import { type ChildProcess, spawn } from 'node:child_process';
import { closeSync, fstatSync, openSync, statSync } from 'node:fs';
import { constants } from 'node:os';
import { fileURLToPath } from 'node:url';
import { CommandError, ExitCode } from '../exit-code.ts';
import { readLogEnd } from '../files/text-file.ts';
import { polderCommand, shellWord } from '../shell-word.ts';

const STOP_TIMEOUT_MS = 5_000;
/** Large enough for several messages with stack traces. */
const LOG_TAIL_BYTES = 16_384;

const PROGRAM = fileURLToPath(new URL('../../bin/polder.js', import.meta.url));

/**
 * Removes POLDER_ variables, so that members read only their configuration files. POLDER_DATA would give all of them
 * the same directory.
 */
export function memberEnvironment(environment: NodeJS.ProcessEnv): NodeJS.ProcessEnv {
  return Object.fromEntries(Object.entries(environment).filter(([name]) => !name.startsWith('POLDER_')));
}

/** A program to run instead of `polder serve`. It exchanges IPC messages with this process. */
export interface OtherProgram {
  readonly path: string;
  readonly arguments: readonly string[];
  readonly onMessage: (message: unknown) => void;
}

export class MemberProcess {
  readonly name: string;
  readonly logPath: string;
  readonly #configPath: string;
  readonly #other: OtherProgram | null;
  readonly #onExit: (member: MemberProcess, code: number | null) => void;
  #child: ChildProcess | null = null;
  #paused = false;
  /** Size of the log at the start, to show only messages of this start. */
  #logStartBytes = 0;

  constructor(
    name: string,
    configPath: string,
    logPath: string,
    onExit: (member: MemberProcess, code: number | null) => void,
    other: OtherProgram | null = null,
  ) {
    this.name = name;
    this.logPath = logPath;
    this.#configPath = configPath;
    this.#onExit = onExit;
    this.#other = other;
  }

  get pid(): number | null {
    return this.#child?.pid ?? null;
  }

  get paused(): boolean {
    return this.#paused;
  }

  /** Starts the member. It stops when its standard input ends, so it never outlives `polder up`. */
  start(): void {
    if (this.#child !== null) throw new CommandError(ExitCode.failure, `${this.name} is already running.`);
    const log = openSync(this.logPath, 'a', 0o600);
    this.#logStartBytes = fstatSync(log).size;
    const other = this.#other;
    const command =
      other === null
        ? [PROGRAM, 'serve', '--config', this.#configPath, '--stop-with-stdin']
        : [other.path, this.#configPath, ...other.arguments];
    const child = spawn(process.execPath, command, {
      stdio: ['pipe', log, log, ...(other === null ? [] : (['ipc'] as const))],
      env: memberEnvironment(process.env),
    });
    closeSync(log);
    if (other !== null) child.on('message', other.onMessage);
    child.stdin?.on('error', () => undefined);
    child.once('error', () => this.#ended(child, null));
    child.once('exit', (code) => this.#ended(child, code));
    this.#child = child;
    this.#paused = false;
  }

  /** Sends an IPC message to an `OtherProgram`. A paused process reads it when it resumes. */
  send(message: object): void {
    // Errors are ignored, because the process may have exited in the meantime.
    if (this.#child?.connected === true) this.#child.send(message, () => undefined);
  }

  /** Sends SIGKILL, so the member cannot write anything more. */
  async kill(): Promise<void> {
    const child = this.#running();
    const ended = waitForExit(child);
    child.kill('SIGKILL');
    await ended;
  }

  pause(): void {
    if (this.#paused) throw new CommandError(ExitCode.failure, `${this.name} is already paused.`);
    if (!('SIGSTOP' in constants.signals)) {
      throw new CommandError(
        ExitCode.failure,
        `This system cannot pause processes. To kill ${this.name}, run: ${polderCommand()} fail ${shellWord(this.name)}`,
      );
    }
    this.#running().kill('SIGSTOP');
    this.#paused = true;
  }

  resume(): void {
    if (!this.#paused) throw new CommandError(ExitCode.failure, `${this.name} is not paused.`);
    this.#running().kill('SIGCONT');
    this.#paused = false;
  }

  /** Ends the member's standard input, which works on all systems, and sends SIGKILL if the member takes too long. */
  async stop(): Promise<void> {
    const child = this.#child;
    if (child === null) return;
    const ended = waitForExit(child);
    child.stdin?.end();
    // A paused process notices the end of its input only after SIGCONT.
    if (this.#paused) child.kill('SIGCONT');
    const timer = setTimeout(() => child.kill('SIGKILL'), STOP_TIMEOUT_MS);
    await ended;
    clearTimeout(timer);
  }

  logTail(): string {
    try {
      const newBytes = statSync(this.logPath).size - this.#logStartBytes;
      return readLogEnd(this.logPath, Math.min(newBytes, LOG_TAIL_BYTES)).trim();
    } catch {
      return '';
    }
  }

  #running(): ChildProcess {
    if (this.#child === null)
      throw new CommandError(
        ExitCode.failure,
        `${this.name} is not running. Start it with: ${polderCommand()} recover ${shellWord(this.name)}`,
      );
    return this.#child;
  }

  #ended(child: ChildProcess, code: number | null): void {
    if (this.#child !== child) return;
    this.#child = null;
    this.#paused = false;
    this.#onExit(this, code);
  }
}

function waitForExit(child: ChildProcess): Promise<void> {
  if (child.exitCode !== null || child.signalCode !== null) return Promise.resolve();
  return new Promise((resolve) => child.once('exit', () => resolve()));
}
