/** Gives each connection its own settings. The engine has one set, which is swapped between transactions. */
import type { Engine } from './engine.ts';
import { fieldsOf, literal, type Message, message, parseValues } from './messages.ts';

/** The parameters that PostgreSQL reports to each new connection. */
const REPORTED = `application_name client_encoding DateStyle default_transaction_read_only in_hot_standby
  integer_datetimes IntervalStyle is_superuser server_encoding server_version standard_conforming_strings TimeZone`;
/** They come last, because a role may lack the right to set others. */
const ROLES = ['session_authorization', 'role'];
export const AS_SUPERUSER = 'set session authorization postgres;reset role;reset all';

/** An error of a statement that the simulator itself has sent. */
export class SqlError extends Error {
  readonly code: string;
  readonly answer: Message;

  constructor(answer: Message) {
    const { C: code = '', M: sentence } = fieldsOf(answer);
    super(sentence);
    this.code = code;
    this.answer = answer;
  }
}

/** Runs statements of the simulator's own, and returns their rows. Throws `SqlError`. */
export function rowsOf(engine: Engine, sql: string): (string | null)[][] {
  const messages = engine.exchange([message('Q', sql)]);
  const error = messages.find(({ type }) => type === 'E');
  if (error !== undefined) throw new SqlError(error);
  const rows = messages.filter(({ type }) => type === 'D');
  return rows.map(({ body }) => parseValues(body).map((value) => value?.toString() ?? null));
}

export function reportedSettings(engine: Engine): ReadonlyMap<string, string> {
  const names = `unnest(string_to_array('${REPORTED.replace(/\s+/g, ' ')}', ' '))`;
  return new Map(rowsOf(engine, `select name, current_setting(name) from ${names} name`) as [string, string][]);
}

export class Settings {
  readonly #engine: Engine;
  readonly #user: string;
  readonly #asked = new Map<string, string>();
  /** The values with which the connection began, and to which `RESET` returns. Null before its first transaction. */
  #initial: ReadonlyMap<string, string> | null = null;
  #values: ReadonlyMap<string, string> = new Map();
  #sql = '';

  /** `parameters` are those of the startup message. */
  constructor(engine: Engine, parameters: ReadonlyMap<string, string>) {
    this.#engine = engine;
    this.#user = parameters.get('user') ?? '';
    for (const [, name = '', value = ''] of (parameters.get('options') ?? '').matchAll(
      /(?:-c\s*|--)([^=\s]+)=((?:\\.|\S)*)/g,
    )) {
      this.#asked.set(name.replaceAll('-', '_').toLowerCase(), value.replace(/\\(.)/g, '$1'));
    }
    for (const [name, value] of parameters) {
      if (!['user', 'database', 'options'].includes(name)) this.#asked.set(name.toLowerCase(), value);
    }
  }

  get(name: string): string | undefined {
    return (this.#initial === null ? this.#asked : this.#values).get(name);
  }

  /**
   * Gives the engine these settings. `present` is what the last call returned, or null if the settings have changed
   * since. Throws `SqlError` if the startup message had a wrong one.
   */
  apply(present: string | null): string {
    if (this.#initial === null) {
      this.#initial = new Map([...this.#ofUser(), ...this.#asked]);
      this.#take(this.#initial);
    }
    if (present !== this.#sql) rowsOf(this.#engine, this.#sql);
    return this.#sql;
  }

  /** Takes over what a transaction has set. */
  read(customNames: ReadonlySet<string>): void {
    const others = [...customNames, ...this.#values.keys()].filter((name) => name.includes('.'));
    const names = `unnest(array[${[...others, ...ROLES].map(literal).join(', ')}])`;
    const rows = rowsOf(
      this.#engine,
      `select lower(name), setting from pg_settings where source = 'session' and name !~ '^transaction_[idr]';
       select lower(name), current_setting(name, true) from ${names} name where current_setting(name, true) <> ''`,
    );
    this.#take(new Map([...(this.#initial ?? []), ...(rows as [string, string][])]));
  }

  /** Returns what `ALTER DATABASE` and `ALTER ROLE` have set. A user that is no role counts as the superuser. */
  #ofUser(): (readonly [string, string])[] {
    const role = `from pg_roles where rolname = ${literal(this.#user)}`;
    const rows = rowsOf(
      this.#engine,
      `select unnest(setconfig) from pg_db_role_setting where setrole in (0, (select oid ${role})) order by setrole;
       select 'session_authorization=' || rolname ${role}`,
    );
    return rows.map(([row]) => [row?.replace(/=.*/s, '').toLowerCase() ?? '', row?.replace(/.*?=/s, '') ?? '']);
  }

  #take(values: ReadonlyMap<string, string>): void {
    this.#values = values;
    const calls = [...values]
      .sort(([a], [b]) => ROLES.indexOf(a) - ROLES.indexOf(b))
      .map(([name, value]) => `select polder_set_config(${literal(name)}, ${literal(value)}, false)`);
    this.#sql = [AS_SUPERUSER, ...calls].join(';');
  }
}
