import { atomOf, characterOf, keyText, setOf, stringOf, taggedOf } from './edn-values.ts';

/** An error in an EDN text, with its line. */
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
 * an object, a list or vector an array, a set `{"#set": [...]}`, and a tagged value `{"#tag": value}`.
 */
export class EdnReader {
  readonly #text: string;
  #at = 0;
  #line = 1;
  /** The position up to which lines were counted. */
  #countedUpTo = 0;

  constructor(text: string) {
    this.#text = text;
  }

  /** The current line: that of the last form read, or of the next form once whitespace has been skipped. */
  get line(): number {
    for (let at = this.#text.indexOf('\n', this.#countedUpTo); at >= 0 && at < this.#at; ) {
      this.#line++;
      this.#countedUpTo = at + 1;
      at = this.#text.indexOf('\n', this.#countedUpTo);
    }
    return this.#line;
  }

  /** Whether only whitespace, comments and discarded forms follow. */
  get ended(): boolean {
    this.#skip(0);
    return this.#at >= this.#text.length;
  }

  /** Whether the last form read is followed by whitespace or the end of the input. */
  get endsColumn(): boolean {
    return /^(?:\s|$)/.test(this.#text.slice(this.#at, this.#at + 1));
  }

  /** Skips this character if it comes next. Returns whether it did. */
  take(character: string): boolean {
    this.#skip(0);
    if (this.#text[this.#at] !== character) return false;
    this.#at++;
    return true;
  }

  /** Skips the tag of a record, such as `#jepsen.history.Op` before a map. */
  skipTag(): void {
    this.#skip(0);
    if (/^#[^\s"#{(]/.test(this.#text.slice(this.#at, this.#at + 2))) this.#match(TOKEN);
  }

  next(depth = 0): unknown {
    if (depth > MAX_DEPTH) throw this.#error(`is nested more than ${MAX_DEPTH} deep`);
    this.#skip(depth);
    const character = this.#text[this.#at];
    switch (character) {
      case undefined:
        throw this.#error('ends in the middle: something is not closed');
      case '(':
      case '[':
        return this.#items(CLOSING[character] as string, depth);
      case '{':
        return this.#map(depth, '');
      case '"':
        return stringOf(this.#string());
      case '\\': {
        const start = this.#at;
        // The character itself may be one that would end a symbol.
        this.#at += 2;
        this.#match(TOKEN);
        return characterOf(this.#text.slice(start + 1, this.#at));
      }
      case '#':
        return this.#dispatch(depth);
      case ')':
      case ']':
      case '}':
        throw this.#error(`has a "${character}" that closes nothing`);
      default:
        return atomOf(this.#match(TOKEN));
    }
  }

  /** Skips space, commas, comments and discarded forms. */
  #skip(depth: number): void {
    for (;;) {
      this.#match(SPACE);
      const character = this.#text[this.#at];
      if (character === ';') {
        const end = this.#text.indexOf('\n', this.#at);
        this.#at = end < 0 ? this.#text.length : end;
      } else if (character === '#' && this.#text[this.#at + 1] === '_') {
        this.#at += 2;
        this.next(depth + 1);
      } else {
        return;
      }
    }
  }

  #items(closing: string, depth: number): unknown[] {
    this.#at++;
    const items: unknown[] = [];
    for (;;) {
      this.#skip(depth);
      if (this.#text[this.#at] === closing) {
        this.#at++;
        return items;
      }
      items.push(this.next(depth + 1));
    }
  }

  /** `namespace` applies to keywords without one, as in `#:person{:name "Ann"}`. */
  #map(depth: number, namespace: string): unknown {
    const { line } = this;
    const items = this.#items('}', depth);
    if (items.length % 2 !== 0) throw new EdnError(line, 'has a map with a key and no value');
    const entries = new Map<string, unknown>();
    for (let i = 0; i < items.length; i += 2) {
      const key = keyText(items[i], namespace);
      if (entries.has(key)) throw new EdnError(line, `has a map with the key ${JSON.stringify(key)} twice`);
      entries.set(key, items[i + 1]);
    }
    return Object.fromEntries(entries);
  }

  #dispatch(depth: number): unknown {
    this.#at++;
    switch (this.#text[this.#at]) {
      case '{':
        return setOf(this.#items('}', depth));
      case '#':
        return atomOf(`#${this.#match(TOKEN)}`);
      case ':': {
        const namespace = this.#match(TOKEN).slice(1);
        if (this.#text[this.#at] !== '{') throw this.#error('has a namespace without a map after it');
        return this.#map(depth, namespace);
      }
      case '"':
        // A regular expression, as Clojure prints it.
        return { '#regex': this.#string() };
      default: {
        const tag = this.#match(TOKEN);
        if (tag === '') throw this.#error('has a "#" with nothing to read after it');
        return taggedOf(tag, this.next(depth + 1));
      }
    }
  }

  #string(): string {
    const string = this.#match(STRING);
    if (string === '') throw this.#error('has a string that is not closed');
    const inner = string.slice(1, -1);
    if (!inner.includes('\\')) return inner;
    return inner.replace(ESCAPE, (escape, code: string) => {
      if (code.length === 5) return String.fromCharCode(Number.parseInt(code.slice(1), 16));
      if (/^[0-7]/.test(code)) return String.fromCharCode(Number.parseInt(code, 8));
      const replacement = ESCAPES[code];
      if (replacement === undefined) throw this.#error(`has a string with the unknown escape "${escape}"`);
      return replacement;
    });
  }

  /** Returns what the pattern matches here, and skips it. */
  #match(pattern: RegExp): string {
    pattern.lastIndex = this.#at;
    const start = this.#at;
    if (pattern.test(this.#text)) this.#at = pattern.lastIndex;
    return this.#text.slice(start, this.#at);
  }

  #error(what: string): EdnError {
    return new EdnError(this.line, what);
  }
}
