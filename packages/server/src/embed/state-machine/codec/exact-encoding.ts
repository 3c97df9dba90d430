/** Encodes a value in small steps: as JSON if that destroys nothing, and otherwise in the extended format. */
import { EMPTY_BYTES, isHeapLow, JsonEncoding, type StateEncoding } from './json-encoding.ts';
import { EXTENDED_HEADER, NEWLINE, type Token } from './tokens.ts';
import { type ChangeListener, ValueWalk, type WalkMode } from './value-walk.ts';

export interface EncodingOptions {
  /** The modes to try, in order, if the value needs the extended format. Default: `graph`. */
  readonly modes?: readonly Exclude<WalkMode, 'json'>[];
  /** Called once for each kind of value that will be decoded as something else. */
  readonly onChange?: (description: string, path: string) => void;
  /** Called with the path of the first value that needs the extended format. It may throw to end the encoding. */
  readonly onExtended?: (path: string) => void;
}

/** Gives equal bytes for equal values wherever that is feasible. */
export const CANONICAL_MODES = ['tree', 'graph'] as const;

export class ExactEncoding implements StateEncoding {
  readonly #options: EncodingOptions;
  readonly #steps: Generator<Uint8Array, void>;
  #json: JsonEncoding | null = null;
  #isTokenized = false;

  constructor(value: unknown, options: EncodingOptions = {}) {
    this.#options = options;
    this.#steps = this.#encode(value);
  }

  get isStateCopied(): boolean {
    return this.#json?.isStateCopied ?? this.#isTokenized;
  }

  next(): Uint8Array | null {
    return this.#steps.next().value ?? null;
  }

  *#encode(value: unknown): Generator<Uint8Array, void> {
    if ((yield* this.#walk(value, 'json')) !== null) {
      this.#json = new JsonEncoding(value);
      return yield* iterateChunks(this.#json);
    }
    for (const mode of this.#options.modes ?? ['graph']) {
      const lines = yield* this.#walk(value, mode);
      if (lines === null) continue;
      this.#isTokenized = true;
      yield EXTENDED_HEADER;
      for (let line = lines.shift(); line !== undefined; line = lines.shift()) yield* line;
      return;
    }
    throw new TypeError('the state has a cycle, or too many shared references');
  }

  /** Returns the lines of tokens, or null if the mode does not fit the value. */
  *#walk(value: unknown, mode: WalkMode): Generator<Uint8Array, Iterable<Uint8Array>[] | null> {
    const { onChange, onExtended } = this.#options;
    // Changes are reported only at the end, because the next mode may preserve what this one does not.
    const changes = new Map<string, string>();
    const recordChange: ChangeListener = (description, getPath) => {
      if (!changes.has(description)) changes.set(description, getPath());
    };
    const walk = new ValueWalk(value, mode, onChange && recordChange);
    const lines: Iterable<Uint8Array>[] = [];
    for (;;) {
      const tokens = walk.step();
      // Encoding a line immediately moves it out of the heap.
      if (tokens.length > 0) lines.push(isHeapLow() ? [...encodeLine(tokens)] : encodeLine(tokens));
      if (walk.status !== 'walking') break;
      yield EMPTY_BYTES;
    }
    if (walk.status === 'gaveUp') {
      if (mode === 'json') onExtended?.(walk.getPath());
      return null;
    }
    for (const [description, path] of changes) onChange?.(description, path);
    return lines;
  }
}

function* encodeLine(tokens: readonly Token[]): Generator<Uint8Array, void> {
  yield* iterateChunks(new JsonEncoding(tokens));
  yield Uint8Array.of(NEWLINE);
}

export function* iterateChunks(encoding: StateEncoding): Generator<Uint8Array, void> {
  for (let chunk = encoding.next(); chunk !== null; chunk = encoding.next()) yield chunk;
}
