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

/** A stack frame: a line of the program, `foreign` for a package or Node, or `simulator`. */
type Frame = SourceLine | 'foreign' | 'simulator';

export class SourceLines {
  readonly #locateError: (error: Error) => string | null;
  readonly #framesByPosition = new Map<string, Frame>();
  readonly #linesByFile = new Map<string, readonly string[]>();

  /** `locateError` returns the `file:line` of the topmost stack frame that belongs to the program or its packages. */
  constructor(locateError: (error: Error) => string | null) {
    this.#locateError = locateError;
  }

  /** Inspects the current stack, including async frames. `callers` are appended as the outermost frames. */
  captureStack(callers: readonly SourceLine[]): StackInfo {
    const { stackTraceLimit } = Error;
    const originalDescriptor = Object.getOwnPropertyDescriptor(Error, 'prepareStackTrace');
    // Override `prepareStackTrace`, which programs and test runners may have replaced.
    Error.prepareStackTrace = (_error, sites) => sites;
    Error.stackTraceLimit = MAX_STACK_FRAMES;
    const sites = new Error('here').stack as unknown as readonly NodeJS.CallSite[];
    Error.stackTraceLimit = stackTraceLimit;
    if (originalDescriptor === undefined) Reflect.deleteProperty(Error, 'prepareStackTrace');
    else Object.defineProperty(Error, 'prepareStackTrace', originalDescriptor);
    // While V8 is preparing another error's stack, it ignores the override, and `stack` is a string.
    const callSites: readonly NodeJS.CallSite[] = Array.isArray(sites) ? sites : [];
    const positions = callSites.map(
      (site) => `${site.getFileName()}:${site.getLineNumber()}:${site.getColumnNumber()}`,
    );
    return this.#analyze(positions, callSites.filter((site) => !site.isAsync()).length, callers);
  }

  parseErrorStack({ stack }: Error): StackInfo {
    const frames = String(stack).matchAll(/^ +at (?:async )?(?:.*? \()?(.+:\d+:\d+)\)?$/gm);
    return this.#analyze([...frames].map(([, position = '']) => position));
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

  #analyze(
    positions: readonly string[],
    syncFrameCount = positions.length,
    callers: readonly SourceLine[] = [],
  ): StackInfo {
    const frames = positions.map((position) => this.#frameAt(position));
    const programLines = [...frames.filter((frame) => typeof frame === 'object'), ...callers];
    const lines = programLines.filter(
      ({ file, line }, i) => programLines.findIndex((it) => it.file === file && it.line === line) === i,
    );
    const isOnSyncStack = frames.slice(0, syncFrameCount).some((frame) => typeof frame === 'object');
    const isCalledByUserCode = isOnSyncStack && typeof frames.find((frame) => frame !== 'simulator') === 'object';
    return { lines: lines.slice(0, MAX_REPORTED_FRAMES), isCalledByUserCode, isOnSyncStack };
  }

  #frameAt(position: string): Frame {
    let frame = this.#framesByPosition.get(position);
    if (frame !== undefined) return frame;
    const location = this.#locateError({ name: 'Error', message: '', stack: `Error\n    at ${position}` });
    const [, file, line] = /^(.+):(\d+)$/.exec(location ?? '') ?? [];
    if (file === undefined) frame = position.startsWith('node:') ? 'foreign' : 'simulator';
    else
      frame =
        (NODE_MODULES_PATTERN.test(file) || isLinkedPolder(position) ? null : this.#readLine(file, Number(line))) ??
        'foreign';
    this.#framesByPosition.set(position, frame);
    return frame;
  }

  /** Returns null for code that is not in any file, such as compiler helpers. */
  #readLine(file: string, line: number): SourceLine | null {
    if (!this.#linesByFile.has(file)) this.#linesByFile.set(file, readLines(file));
    const candidateLines = this.#linesByFile.get(file)?.slice(line - 1, line - 1 + MAX_EXCERPT_LINES) ?? [];
    return candidateLines.length === 0 ? null : { file, line, code: extractCode(candidateLines) };
  }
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
