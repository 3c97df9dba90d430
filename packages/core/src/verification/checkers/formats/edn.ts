import { encodeAtom, encodeCharacter, encodeSet, encodeString, encodeTagged, toPropertyName } from './edn-values.ts';

/** An EDN syntax error, with its line number. */
export class EdnError extends Error {
  readonly line: number;

  constructor(line: number, message: string) {
    super(message);
    this.line = line;
  }
}

/** The maximum nesting depth. It exceeds what any history needs, and protects the stack from malicious input. */
const MAX_DEPTH = 200;
const CLOSING: Readonly<Record<string, string>> = { '(': ')', '[': ']', '{': '}' };
const SPACE = /[\s,]*/y;
const TOKEN = /[^\s,()[\]{}";]*/y;
const STRING = /"[^"\\]*(?:\\[\s\S][^"\\]*)*"/y;
const ESCAPE = /\\(u[0-9a-fA-F]{4}|[0-7]{1,3}|[\s\S])/g;
const ESCAPES: Readonly<Record<string, string>> = { n: '\n', r: '\r', t: '\t', b: '\b', f: '\f', '"': '"', '\\': '\\' };

/**
 * Parses EDN (extensible data notation) into JSON values that preserve EDN equality; see `edn-values.ts`. A map becomes
 * an object, and a list or vector becomes an array. A set becomes `{"#set": [...]}`, and a tagged value becomes
 * `{"#tag": value}`.
 */
export class EdnReader {
  readonly #text: string;
  #position = 0;
  #line = 1;
  /** The position up to which lines were counted. */
  #countedUpTo = 0;

  constructor(text: string) {
    this.#text = text;
  }

  /** The line number at the current read position. */
  get line(): number {
    for (
      let newlineIndex = this.#text.indexOf('\n', this.#countedUpTo);
      newlineIndex >= 0 && newlineIndex < this.#position;
    ) {
      this.#line++;
      this.#countedUpTo = newlineIndex + 1;
      newlineIndex = this.#text.indexOf('\n', this.#countedUpTo);
    }
    return this.#line;
  }

  /** Whether only whitespace, comments and discarded forms follow. */
  get isAtEnd(): boolean {
    this.#skipIgnored(0);
    return this.#position >= this.#text.length;
  }

  /** Whether the last form read is followed by whitespace or the end of the input. */
  get isFollowedByWhitespaceOrEnd(): boolean {
    return /^(?:\s|$)/.test(this.#text.slice(this.#position, this.#position + 1));
  }

  /** Skips this character if it comes next. Returns whether it did. */
  tryConsume(character: string): boolean {
    this.#skipIgnored(0);
    if (this.#text[this.#position] !== character) return false;
    this.#position++;
    return true;
  }

  /** Skips the tag of a record, such as `#jepsen.history.Op` before a map. */
  skipTag(): void {
    this.#skipIgnored(0);
    if (/^#[^\s"#{(]/.test(this.#text.slice(this.#position, this.#position + 2))) this.#consume(TOKEN);
  }

  readForm(depth = 0): unknown {
    if (depth > MAX_DEPTH) throw this.#createError(`is nested more than ${MAX_DEPTH} deep`);
    this.#skipIgnored(depth);
    const character = this.#text[this.#position];
    switch (character) {
      case undefined:
        throw this.#createError('ends unexpectedly: a form is not closed');
      case '(':
      case '[':
        return this.#readItems(CLOSING[character] as string, depth);
      case '{':
        return this.#readMap(depth, '');
      case '"':
        return encodeString(this.#readString());
      case '\\': {
        const start = this.#position;
        // A character literal. Always consume the character after the backslash, even if it is a delimiter, as in `\(`.
        this.#position += 2;
        this.#consume(TOKEN);
        return encodeCharacter(this.#text.slice(start + 1, this.#position));
      }
      case '#':
        return this.#readDispatchForm(depth);
      case ')':
      case ']':
      case '}':
        throw this.#createError(`has a "${character}" with no matching opening bracket`);
      default:
        return encodeAtom(this.#consume(TOKEN));
    }
  }

  /** Skips space, commas, comments and discarded forms. */
  #skipIgnored(depth: number): void {
    for (;;) {
      this.#consume(SPACE);
      const character = this.#text[this.#position];
      if (character === ';') {
        const end = this.#text.indexOf('\n', this.#position);
        this.#position = end < 0 ? this.#text.length : end;
      } else if (character === '#' && this.#text[this.#position + 1] === '_') {
        this.#position += 2;
        this.readForm(depth + 1);
      } else {
        return;
      }
    }
  }

  #readItems(closing: string, depth: number): unknown[] {
    this.#position++;
    const items: unknown[] = [];
    for (;;) {
      this.#skipIgnored(depth);
      if (this.#text[this.#position] === closing) {
        this.#position++;
        return items;
      }
      items.push(this.readForm(depth + 1));
    }
  }

  /** Reads a map. `namespace` is added to unqualified keyword keys, as in `#:person{:name "Ann"}`. */
  #readMap(depth: number, namespace: string): unknown {
    const { line } = this;
    const items = this.#readItems('}', depth);
    if (items.length % 2 !== 0) throw new EdnError(line, 'has a map with a key and no value');
    const entries = new Map<string, unknown>();
    for (let i = 0; i < items.length; i += 2) {
      const key = toPropertyName(items[i], namespace);
      if (entries.has(key)) throw new EdnError(line, `has a map with the key ${JSON.stringify(key)} twice`);
      entries.set(key, items[i + 1]);
    }
    return Object.fromEntries(entries);
  }

  #readDispatchForm(depth: number): unknown {
    this.#position++;
    switch (this.#text[this.#position]) {
      case '{':
        return encodeSet(this.#readItems('}', depth));
      case '#':
        return encodeAtom(`#${this.#consume(TOKEN)}`);
      case ':': {
        const namespace = this.#consume(TOKEN).slice(1);
        if (this.#text[this.#position] !== '{') throw this.#createError('has a namespace without a map after it');
        return this.#readMap(depth, namespace);
      }
      case '"':
        // A regular expression, as Clojure prints it.
        return { '#regex': this.#readString() };
      default: {
        const tag = this.#consume(TOKEN);
        if (tag === '') throw this.#createError('has a "#" with nothing to read after it');
        return encodeTagged(tag, this.readForm(depth + 1));
      }
    }
  }

  #readString(): string {
    const string = this.#consume(STRING);
    if (string === '') throw this.#createError('has a string that is not closed');
    const inner = string.slice(1, -1);
    if (!inner.includes('\\')) return inner;
    return inner.replace(ESCAPE, (escape, code: string) => {
      if (code.length === 5) return String.fromCharCode(Number.parseInt(code.slice(1), 16));
      if (/^[0-7]/.test(code)) return String.fromCharCode(Number.parseInt(code, 8));
      const replacement = ESCAPES[code];
      if (replacement === undefined) throw this.#createError(`has a string with the unknown escape "${escape}"`);
      return replacement;
    });
  }

  /** Consumes and returns the text that the pattern matches at the current position. */
  #consume(pattern: RegExp): string {
    pattern.lastIndex = this.#position;
    const start = this.#position;
    if (pattern.test(this.#text)) this.#position = pattern.lastIndex;
    return this.#text.slice(start, this.#position);
  }

  #createError(problem: string): EdnError {
    return new EdnError(this.line, problem);
  }
}
