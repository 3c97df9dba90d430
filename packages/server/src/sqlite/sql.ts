/** The interface through which transactions and queries use the database. It works like that of `node:sqlite`. */
import type { DatabaseSync, DatabaseSyncOptions, SQLInputValue, SQLOutputValue, StatementSync } from 'node:sqlite';
import { PolderError } from '@polder/core';

/** Loads `node:sqlite` on first use: with an import, a Node that lacks it fails before this package can say which Node it needs. */
export function openDatabase(path: string, options: DatabaseSyncOptions = {}): DatabaseSync {
  return new (process.getBuiltinModule('node:sqlite').DatabaseSync)(path, options);
}

export type Row = Record<string, SQLOutputValue>;
export type { SQLInputValue, SQLOutputValue };

export interface Statement {
  /** Returns the first row; undefined: there is none. */
  get(...values: SQLInputValue[]): Row | undefined;
  all(...values: SQLInputValue[]): Row[];
  iterate(...values: SQLInputValue[]): Iterable<Row>;
  run(...values: SQLInputValue[]): { readonly changes: number | bigint; readonly lastInsertRowid: number | bigint };
}

export interface Sql {
  /** Prepares one statement. Each text is compiled once, however often it is prepared. */
  prepare(text: string, options?: StatementOptions): Statement;
}

export interface StatementOptions {
  /** Return integers as BigInts, which those above 2^53 need. Default: no. */
  readonly readBigInts?: boolean;
}

/** Comments and white space before a statement, and its first word. */
const FIRST_WORD = /^(?:\s|--[^\n]*(?:\n|$)|\/\*[\s\S]*?\*\/)*([a-z]*)/i;
const ALLOWED = new Set(['select', 'values', 'with', 'insert', 'replace', 'update', 'delete', 'explain']);
const MAX_STATEMENTS = 1_000;

/**
 * Allows only statements whose effect a transaction can take back and a changeset can contain. Everything else would
 * change this member and no other.
 */
export class Statements implements Sql {
  readonly #database: DatabaseSync;
  readonly #prepared = new Map<string, StatementSync>();

  constructor(database: DatabaseSync) {
    this.#database = database;
  }

  prepare(text: string, { readBigInts = false }: StatementOptions = {}): Statement {
    const key = `${readBigInts}${text}`;
    const known = this.#prepared.get(key);
    if (known !== undefined) return known as Statement;
    const word = FIRST_WORD.exec(text)?.[1]?.toLowerCase() ?? '';
    if (!ALLOWED.has(word)) {
      const then = 'Transactions begin and end by themselves, and changes of the schema go through migrate';
      throw new PolderError(
        'StatementRefused',
        `${word === '' ? 'This' : word.toUpperCase()} is not for here. ${then}.`,
      );
    }
    if (this.#prepared.size >= MAX_STATEMENTS) this.#prepared.clear();
    const prepared = this.#database.prepare(text);
    prepared.setReadBigInts(readBigInts);
    this.#prepared.set(key, prepared);
    return prepared as Statement;
  }
}

/** Quotes the name of a table or column. */
export function quoted(name: string): string {
  return `"${name.replaceAll('"', '""')}"`;
}
