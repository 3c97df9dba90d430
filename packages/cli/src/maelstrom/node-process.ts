/** Runs one Maelstrom node as a child process. It is killed by its process ID, never by name. */
import { isUtf8 } from 'node:buffer';
import { type ChildProcess, spawn } from 'node:child_process';
import { accessSync, constants, existsSync } from 'node:fs';
import { resolve } from 'node:path';
import { CommandError, ExitCode } from '../exit-code.ts';
import { shellQuote } from '../shell-command.ts';
import { type Message, parseLine } from './protocol.ts';

const MAX_LINE_BYTES = 16 * 1024 * 1024;
const MAX_UNREAD_BYTES = 64 * 1024 * 1024;
const STDERR_TAIL_LINES = 5;
const MAX_SHOWN_CHARACTERS = 200;

export interface NodeProcessOptions {
  readonly id: string;
  readonly program: Program;
  readonly onMessage: (message: Message) => void;
  /** Called with a description when the node fails. The node is not used afterwards. */
  readonly onFailure: (problem: string) => void;
  readonly onStderr: (line: string) => void;
}

export interface Program {
  readonly command: string;
  readonly args: readonly string[];
}

/**
 * Returns the command that runs a file: the current Node binary for JavaScript and TypeScript, otherwise the file
 * itself.
 */
export function resolveProgram(file: string, args: readonly string[]): Program {
  const path = resolve(file);
  if (!existsSync(path)) throw new CommandError(ExitCode.usage, `--bin ${file} does not exist.`);
  if (/\.[cm]?[jt]s$/.test(path)) return { command: process.execPath, args: [path, ...args] };
  try {
    accessSync(path, constants.X_OK);
  } catch {
    const advice = `Run chmod +x ${shellQuote(file)}, or use a .js, .mjs or .ts file.`;
    throw new CommandError(ExitCode.usage, `--bin ${file} is not executable. ${advice}`);
  }
  return { command: path, args };
}

export class NodeProcess {
  readonly #options: NodeProcessOptions;
  readonly #child: ChildProcess;
  readonly #exitPromise: Promise<void>;
  readonly #stderrTail: string[] = [];
  #stderrLineCount = 0;
  #stdoutLineNumber = 0;
  #isStopped = false;

  constructor(options: NodeProcessOptions) {
    this.#options = options;
    const { command, args } = options.program;
    // Use a separate process group, so that the node does not receive the runner's Ctrl-C and can be killed together
    // with its children.
    this.#child = spawn(command, args, { stdio: ['pipe', 'pipe', 'pipe'], detached: true });
    this.#exitPromise = new Promise((resolveExit) => {
      this.#child.once('error', (error) => {
        this.#fail(`could not be started: ${error.message}`);
        resolveExit();
      });
      this.#child.once('close', (code, signal) => {
        this.#fail(`exited with ${signal ?? `exit code ${code}`}; expected it to run until it is killed`);
        resolveExit();
      });
    });
    this.#child.stdin?.on('error', () => undefined);
    readLines(this.#child.stdout, (line) => this.#onStdoutLine(line));
    readLines(this.#child.stderr, (line) => this.#onStderrLine(line?.toString('utf8') ?? null));
  }

  get pid(): number | undefined {
    return this.#child.pid;
  }

  get stderrLineCount(): number {
    return this.#stderrLineCount;
  }

  send(message: Message): void {
    const { stdin } = this.#child;
    if (this.#isStopped || stdin === null || !stdin.writable) return;
    stdin.write(`${JSON.stringify(message)}\n`);
    if (stdin.writableLength > MAX_UNREAD_BYTES) this.#fail('does not read its standard input; 64 MiB are unread');
  }

  /** Kills the node with SIGKILL, as Maelstrom does. */
  async killAndWait(): Promise<void> {
    this.kill();
    await this.#exitPromise;
  }

  kill(): void {
    this.#isStopped = true;
    const { pid } = this.#child;
    if (pid === undefined || this.#child.exitCode !== null || this.#child.signalCode !== null) return;
    try {
      process.kill(-pid, 'SIGKILL');
    } catch {
      // The node has just exited, or this is Windows, which has no process groups.
      this.#child.kill('SIGKILL');
    }
  }

  #onStdoutLine(bytes: Buffer | null): void {
    this.#stdoutLineNumber++;
    if (this.#isStopped) return;
    if (bytes === null) {
      this.#fail(`wrote a line longer than ${MAX_LINE_BYTES} bytes`);
      return;
    }
    // Some runtimes start their output with a byte order mark.
    const line = bytes.toString('utf8').replace(/^\ufeff/, '');
    if (line.trim() === '') return;
    if (!isUtf8(bytes)) {
      this.#fail(`wrote line ${this.#stdoutLineNumber}, which is not UTF-8: ${truncate(line)}`);
      return;
    }
    const parsed = parseLine(line, this.#options.id);
    switch (parsed.type) {
      case 'message':
        this.#options.onMessage(parsed.message);
        return;
      case 'invalid':
        this.#fail(`wrote line ${this.#stdoutLineNumber}, which ${parsed.problem}: ${truncate(line)}`);
    }
  }

  #onStderrLine(line: string | null): void {
    if (line === null) return;
    this.#stderrLineCount++;
    this.#stderrTail.push(truncate(line));
    if (this.#stderrTail.length > STDERR_TAIL_LINES) this.#stderrTail.shift();
    this.#options.onStderr(line);
  }

  #fail(problem: string): void {
    if (this.#isStopped) return;
    this.#isStopped = true;
    const tail =
      this.#stderrTail.length === 0 ? '' : `; its last lines on stderr:\n    ${this.#stderrTail.join('\n    ')}`;
    this.#options.onFailure(`${problem}${tail}`);
  }
}

function truncate(line: string): string {
  return line.length <= MAX_SHOWN_CHARACTERS ? line : `${line.slice(0, MAX_SHOWN_CHARACTERS)}...`;
}

/** Calls `onLine` for each line, with null for a line that is too long. */
function readLines(stream: NodeJS.ReadableStream | null, onLine: (line: Buffer | null) => void): void {
  let partialLine = '';
  // Latin-1 keeps each byte as a character, so that a line is decoded only when it is complete.
  stream?.setEncoding('latin1');
  stream?.on('data', (chunk: string) => {
    const lines = (partialLine + chunk).split('\n');
    partialLine = lines.pop() ?? '';
    for (const line of lines) onLine(Buffer.from(line, 'latin1'));
    if (partialLine.length > MAX_LINE_BYTES) {
      partialLine = '';
      onLine(null);
    }
  });
  stream?.on('end', () => {
    if (partialLine !== '') onLine(Buffer.from(partialLine, 'latin1'));
  });
}
