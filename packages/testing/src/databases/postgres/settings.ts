/**
 * Gives each connection its own settings. All connections share one engine (PGlite) with a single set of settings,
 * which is swapped between transactions.
 */
import type { Engine } from './engine.ts';
import { type Message, message, parseErrorFields, parseValues, quoteLiteral } from './messages.ts';

/** The parameters that PostgreSQL reports to each new connection. */
const REPORTED_PARAMETERS = `application_name client_encoding DateStyle default_transaction_read_only in_hot_standby
  integer_datetimes IntervalStyle is_superuser server_encoding server_version standard_conforming_strings TimeZone`;
/** These settings are applied last, because the new role may lack permission to change the others. */
const ROLE_SETTINGS = ['session_authorization', 'role'];
export const BECOME_SUPERUSER_SQL = 'set session authorization postgres;reset role;reset all';

/** An error from one of the simulator's internal statements. */
export class SqlError extends Error {
  readonly code: string;
  readonly response: Message;

  constructor(response: Message) {
    const { C: code = '', M: errorMessage } = parseErrorFields(response);
    super(errorMessage);
    this.code = code;
    this.response = response;
  }
}

/** Runs internal statements of the simulator and returns their rows. Throws `SqlError`. */
export function queryRows(engine: Engine, sql: string): (string | null)[][] {
  const messages = engine.exchange([message('Q', sql)]);
  const error = messages.find(({ type }) => type === 'E');
  if (error !== undefined) throw new SqlError(error);
  const rows = messages.filter(({ type }) => type === 'D');
  return rows.map(({ body }) => parseValues(body).map((value) => value?.toString() ?? null));
}

export function readReportedSettings(engine: Engine): ReadonlyMap<string, string> {
  const names = `unnest(string_to_array('${REPORTED_PARAMETERS.replace(/\s+/g, ' ')}', ' '))`;
  return new Map(queryRows(engine, `select name, current_setting(name) from ${names} name`) as [string, string][]);
}

export class Settings {
  readonly #engine: Engine;
  readonly #user: string;
  readonly #startupValues = new Map<string, string>();
  /** The connection's initial values, which `RESET` restores. Null before its first transaction. */
  #initialValues: ReadonlyMap<string, string> | null = null;
  #values: ReadonlyMap<string, string> = new Map();
  #setupSql = '';

  /** `parameters` comes from the startup message. */
  constructor(engine: Engine, parameters: ReadonlyMap<string, string>) {
    this.#engine = engine;
    this.#user = parameters.get('user') ?? '';
    for (const [, name = '', value = ''] of (parameters.get('options') ?? '').matchAll(
      /(?:-c\s*|--)([^=\s]+)=((?:\\.|\S)*)/g,
    )) {
      this.#startupValues.set(name.replaceAll('-', '_').toLowerCase(), value.replace(/\\(.)/g, '$1'));
    }
    for (const [name, value] of parameters) {
      if (!['user', 'database', 'options'].includes(name)) this.#startupValues.set(name.toLowerCase(), value);
    }
  }

  get(name: string): string | undefined {
    return (this.#initialValues === null ? this.#startupValues : this.#values).get(name);
  }

  /**
   * Applies these settings to the engine, and returns the SQL that does so. `appliedSql` is the result of the previous
   * call on any connection, or null if the engine's settings have changed since. Identical SQL is not run again.
   * Throws `SqlError` if the startup message had an invalid setting.
   */
  apply(appliedSql: string | null): string {
    if (this.#initialValues === null) {
      this.#initialValues = new Map([...this.#readUserDefaults(), ...this.#startupValues]);
      this.#setValues(this.#initialValues);
    }
    if (appliedSql !== this.#setupSql) queryRows(this.#engine, this.#setupSql);
    return this.#setupSql;
  }

  /** Reads back from the engine the settings that a transaction has changed. */
  refreshFromEngine(customSettingNames: ReadonlySet<string>): void {
    const customSettings = [...customSettingNames, ...this.#values.keys()].filter((name) => name.includes('.'));
    const names = `unnest(array[${[...customSettings, ...ROLE_SETTINGS].map(quoteLiteral).join(', ')}])`;
    const rows = queryRows(
      this.#engine,
      `select lower(name), setting from pg_settings where source = 'session' and name !~ '^transaction_[idr]';
       select lower(name), current_setting(name, true) from ${names} name where current_setting(name, true) <> ''`,
    );
    this.#setValues(new Map([...(this.#initialValues ?? []), ...(rows as [string, string][])]));
  }

  /**
   * Returns the defaults set by `ALTER DATABASE` and `ALTER ROLE`. A user without a role is treated as the superuser.
   */
  #readUserDefaults(): (readonly [string, string])[] {
    const fromRoleClause = `from pg_roles where rolname = ${quoteLiteral(this.#user)}`;
    const rows = queryRows(
      this.#engine,
      `select unnest(setconfig) from pg_db_role_setting where setrole in (0, (select oid ${fromRoleClause})) order by setrole;
       select 'session_authorization=' || rolname ${fromRoleClause}`,
    );
    return rows.map(([row]) => [row?.replace(/=.*/s, '').toLowerCase() ?? '', row?.replace(/.*?=/s, '') ?? '']);
  }

  #setValues(values: ReadonlyMap<string, string>): void {
    this.#values = values;
    const calls = [...values]
      .sort(([a], [b]) => ROLE_SETTINGS.indexOf(a) - ROLE_SETTINGS.indexOf(b))
      .map(([name, value]) => `select polder_set_config(${quoteLiteral(name)}, ${quoteLiteral(value)}, false)`);
    this.#setupSql = [BECOME_SUPERUSER_SQL, ...calls].join(';');
  }
}
