/** Finds the user's own source lines in stack traces. */
import { readFileSync } from 'node:fs';
import { fileURLToPath } from 'node:url';
import type { SourceLine } from '@polder/core/simulation/internal';

/** The stack depth to capture. Frameworks put dozens of calls between the program and Node. */
const MAX_STACK_FRAMES = 80;
/** The maximum number of the program's frames to report: the call site and its callers. */
const MAX_REPORTED_FRAMES = 3;
const MAX_LINE_CHARACTERS = 160;
const MAX_EXCERPT_LINES = 8;
/** The number of leading words used to find an SQL statement in the source. */
const STATEMENT_WORDS = 8;
const NODE_MODULES_PATTERN = /(?:^|[\\/])node_modules[\\/]/;

/** The program's own lines on a stack, innermost first. */
export interface StackInfo {
  readonly lines: readonly SourceLine[];
  /** Whether the program called the simulator directly, not through a package or Node. */
  readonly isCalledByUserCode: boolean;
  /** Whether the program is on the synchronous stack. If false, the program appears only in async frames, if at all. */
  readonly isOnSyncStack: boolean;
}

/** A stack frame outside the program: `foreign` for a package or Node, or `simulator`. */
type LibraryFrame = 'foreign' | 'simulator';
type Frame = SourceLine | LibraryFrame;

export class SourceLines {
  readonly #locateError: (error: Error) => string | null;
  readonly #framesByPosition = new Map<string, Frame>();
  readonly #kindsByFile = new Map<string, LibraryFrame | null>();
  readonly #linesByFile = new Map<string, readonly string[]>();

  /** `locateError` returns the `file:line` of the topmost stack frame that belongs to the program or its packages. */
  constructor(locateError: (error: Error) => string | null) {
    this.#locateError = locateError;
  }

  /**
   * Inspects the current stack, including async frames. `callers` are appended as the outermost frames. This runs twice
   * for every promise, so it reads the position only of frames whose file may be the program's.
   */
  captureStack(callers: readonly SourceLine[]): StackInfo {
    const frames: Frame[] = [];
    let isOnSyncStack = false;
    for (const site of captureCallSites()) {
      const file = String(site.getFileName());
      const frame =
        this.#classifyFile(file) ?? this.#frameAt(`${file}:${site.getLineNumber()}:${site.getColumnNumber()}`);
      isOnSyncStack ||= typeof frame === 'object' && !site.isAsync();
      frames.push(frame);
    }
    return summarizeStack(frames, isOnSyncStack, callers);
  }

  /** Returns the program's own lines in the stack of an error. */
  parseErrorStack({ stack }: Error): readonly SourceLine[] {
    const matches = String(stack).matchAll(/^ +at (?:async )?(?:.*? \()?(.+:\d+:\d+)\)?$/gm);
    return selectLines([...matches].map(([, position = '']) => this.#frameAt(position)));
  }

  /**
   * Returns the source lines that issued an SQL statement. `senderLines` are the lines that wrote it to the socket.
   * They can be misleading, because a pool sends a queued statement from whichever call releases a connection. So if
   * exactly one call in the source contains the statement's text, that call takes precedence.
   */
  locateStatement(statement: string, senderLines: readonly SourceLine[]): readonly SourceLine[] {
    const words = statement.trim().split(/\s+/).slice(0, STATEMENT_WORDS);
    const escaped = words.map((word) => word.replace(/\W/g, '\\$&')).join('\\s+');
    // In a tagged template, the source has a `${…}` expression where the statement has a parameter such as `$1`.
    const statementPattern = escaped.replace(/\\\$\d+/g, () => '\\$(?:\\d+|\\{.*?\\})');
    const callPattern = new RegExp(`(?:\\(\\s*|\\w|text:\\s*)['"\`]\\s*${statementPattern}`, 'g');
    if (senderLines.some(({ code }) => code.search(callPattern) >= 0)) return senderLines;
    const [match, ...others] = [...this.#linesByFile].flatMap(([file, lines]) =>
      [...lines.join('\n').matchAll(callPattern)].map(({ input, index }) =>
        this.#readLine(file, input.slice(0, index).split('\n').length),
      ),
    );
    return match && others.length === 0 ? [match] : senderLines;
  }

  /** Returns what all frames of a file are, or null if that depends on the position, as it does in a bundle. */
  #classifyFile(file: string): LibraryFrame | null {
    let kind = this.#kindsByFile.get(file);
    if (kind !== undefined) return kind;
    const position = `${file}:1:1`;
    if (this.#locate(position) === null) kind = file.startsWith('node:') ? 'foreign' : 'simulator';
    else kind = NODE_MODULES_PATTERN.test(file) || isLinkedPolder(position) ? 'foreign' : null;
    this.#kindsByFile.set(file, kind);
    return kind;
  }

  #locate(position: string): string | null {
    return this.#locateError({ name: 'Error', message: '', stack: `Error\n    at ${position}` });
  }

  #frameAt(position: string): Frame {
    let frame = this.#framesByPosition.get(position);
    if (frame !== undefined) return frame;
    frame = this.#classifyFile(position.replace(/:\w+:\w+$/, '')) ?? this.#readFrame(position);
    this.#framesByPosition.set(position, frame);
    return frame;
  }

  #readFrame(position: string): Frame {
    const [, file, line] = /^(.+):(\d+)$/.exec(this.#locate(position) ?? '') ?? [];
    if (file === undefined) return 'simulator';
    return (NODE_MODULES_PATTERN.test(file) ? null : this.#readLine(file, Number(line))) ?? 'foreign';
  }

  /** Returns null for code that is not in any file, such as compiler helpers. */
  #readLine(file: string, line: number): SourceLine | null {
    if (!this.#linesByFile.has(file)) this.#linesByFile.set(file, readLines(file));
    const candidateLines = this.#linesByFile.get(file)?.slice(line - 1, line - 1 + MAX_EXCERPT_LINES) ?? [];
    return candidateLines.length === 0 ? null : { file, line, code: extractCode(candidateLines) };
  }
}

function captureCallSites(): readonly NodeJS.CallSite[] {
  const { stackTraceLimit } = Error;
  const originalDescriptor = Object.getOwnPropertyDescriptor(Error, 'prepareStackTrace');
  // Override `prepareStackTrace`, which programs and test runners may have replaced.
  Error.prepareStackTrace = (_error, sites) => sites;
  Error.stackTraceLimit = MAX_STACK_FRAMES;
  const sites: unknown = new Error('here').stack;
  Error.stackTraceLimit = stackTraceLimit;
  if (originalDescriptor === undefined) Reflect.deleteProperty(Error, 'prepareStackTrace');
  else Object.defineProperty(Error, 'prepareStackTrace', originalDescriptor);
  // While V8 is preparing another error's stack, it ignores the override, and `stack` is a string.
  return Array.isArray(sites) ? sites : [];
}

function summarizeStack(frames: readonly Frame[], isOnSyncStack: boolean, callers: readonly SourceLine[]): StackInfo {
  const isCalledByUserCode = isOnSyncStack && typeof frames.find((frame) => frame !== 'simulator') === 'object';
  return { lines: selectLines([...frames, ...callers]), isCalledByUserCode, isOnSyncStack };
}

/** Returns the innermost distinct lines of the program. */
function selectLines(frames: readonly Frame[]): SourceLine[] {
  const lines = frames.filter((frame) => typeof frame === 'object');
  return lines
    .filter(({ file, line }, i) => lines.findIndex((it) => it.file === file && it.line === line) === i)
    .slice(0, MAX_REPORTED_FRAMES);
}

/**
 * Returns the first line, plus any following lines needed to close its brackets. If the brackets never close, returns
 * only the first line.
 */
function extractCode(lines: readonly string[]): string {
  let bracketDepth = 0;
  const closingLineIndex = lines.findIndex((line) => {
    bracketDepth += line.split(/[([{]/).length - line.split(/[)\]}]/).length;
    return bracketDepth <= 0;
  });
  const indent = new RegExp(`^\\s{0,${Math.max(0, lines[0]?.search(/\S/) ?? 0)}}`);
  const statementLines = lines.slice(0, Math.max(0, closingLineIndex) + 1);
  return statementLines.map((line) => line.replace(indent, '').trimEnd().slice(0, MAX_LINE_CHARACTERS)).join('\n');
}

/** Whether a position is in the build of one of Polder's packages, which may be linked instead of installed. */
function isLinkedPolder(position: string): boolean {
  const path = position.startsWith('file:') ? fileURLToPath(position) : position;
  const [, root] = /^(.+)[\\/]dist[\\/]/.exec(path) ?? [];
  return root !== undefined && readLines(`${root}/package.json`).some((line) => /^\s*"name": "@polder\//.test(line));
}

function readLines(file: string): readonly string[] {
  try {
    return readFileSync(file, 'utf8').split('\n');
  } catch {
    return [];
  }
}
