/** Tracks the tables whose foreign keys a migration can have broken. It errs on the side of too many. */
import type { DatabaseSync } from 'node:sqlite';
import { isRowWrite, tokenize } from '../sql/tokens.ts';

export class AffectedTables {
  /** Every word of the statements that can change rows or keys, in lower case. */
  readonly #words = new Set<string>();
  /** The words of each trigger that has existed during the migration, and has not been found to fire. */
  readonly #triggers = new Set<{ readonly table: string; readonly words: string[] }>();

  constructor(database: DatabaseSync) {
    for (const { sql } of database.prepare("select sql from sqlite_schema where type = 'trigger'").all())
      this.onStatement(String(sql));
  }

  onStatement(text: string): void {
    const tokens = [...tokenize(text)];
    const words = tokens.map(({ value }) => value);
    const keywords = tokens.map(({ value, isQuoted }) => (isQuoted ? '' : value));
    const [verb, object, next] = keywords.filter((word) => word !== ';');
    if (verb === 'create' && (object === 'trigger' || next === 'trigger')) {
      const start = keywords.indexOf('on') + 1;
      // The table's name may follow a schema and a dot.
      this.#triggers.add({ table: words[keywords[start + 1] === '.' ? start + 2 : start] ?? '', words });
    }
    const addsPlainColumn = keywords.includes('add') && !keywords.includes('references');
    if (isRowWrite(text) || (verb === 'drop' && object === 'table') || (verb === 'alter' && !addsPlainColumn))
      for (const word of words) this.#words.add(word);
  }

  /** Returns the tables of `database` that have foreign keys, and that may have changed or whose parents may have. */
  listIn(database: DatabaseSync): string[] {
    this.#addFiredTriggers();
    const select = `select t.name, k."table" as parent from sqlite_schema t, pragma_foreign_key_list(t.name, 'main') k where t.type = 'table'`;
    const keys = database.prepare(select).all() as { name: string; parent: string }[];
    // The tokenizer splits a name at an escaped quote.
    const mayHaveChanged = (name: string): boolean => this.#words.has(name.toLowerCase()) || /["'`]/.test(name);
    const affectedKeys = keys.filter(({ name, parent }) => mayHaveChanged(name) || mayHaveChanged(parent));
    return [...new Set(affectedKeys.map(({ name }) => name))];
  }

  #addFiredTriggers(): void {
    const fired = [...this.#triggers].filter(({ table }) => this.#words.has(table));
    for (const trigger of fired) {
      this.#triggers.delete(trigger);
      for (const word of trigger.words) this.#words.add(word);
    }
    if (fired.length > 0) this.#addFiredTriggers();
  }
}
