/** PostgreSQL as a host of `program`. */
import type * as net from 'node:net';
import type * as tls from 'node:tls';
import { PolderError } from '@polder/core/base';
import type { FaultSource } from '@polder/core/simulator';
import type { HostService } from '../../node/program.ts';
import { Engine, hasExtension } from './engine.ts';
import { FUNCTIONS } from './functions.ts';
import { literal } from './messages.ts';
import { extensionsIn, readScripts, runScript, type SchemaSource } from './schema.ts';
import { type CommitMoment, type Database, Server } from './server.ts';
import { reportedSettings, rowsOf } from './settings.ts';
import { customNamesIn, hidesSet, Routines } from './sql-text.ts';

/** Options of `postgres`. */
export interface PostgresOptions {
  /**
   * Statements, the URL of a file with them such as the output of `pg_dump`, or a list of migrations in their order.
   * Each run begins with the tables and rows that they create.
   */
  readonly schema?: string | URL | readonly (string | URL)[];
  /**
   * Further extensions from PGlite's folder `contrib` that the program creates. `citext`, `pgcrypto`, `uuid-ossp` and
   * those that the `schema` creates are always available.
   */
  readonly extensions?: readonly string[];
  /** Default: 5432. */
  readonly port?: number;
  /** Whether faults spare the server's process, disk and clock. Its links can still fail. Default: false. */
  readonly reliable?: boolean;
}

/** A PostgreSQL server for the option `hosts` of `program`. */
export interface Postgres extends HostService {
  /** Returns the fault that resets the connection of the next commit, before or after the commit takes effect. */
  lostCommit(): FaultSource;
}

/** The libraries that PostgreSQL loads by itself when it needs them. */
const LIBRARIES = ['plpgsql', 'dict_snowball'];
/** ORMs create these when they connect. */
const DEFAULT_EXTENSIONS = ['citext', 'pgcrypto', 'uuid-ossp'];
const BLIND_SPOT =
  'PostgreSQL: the search cannot rule out races within one statement, races under SERIALIZABLE, or races and deadlocks after a transaction has written or locked rows, except by INSERT … VALUES or by UPDATE or SELECT … FOR with a unique key, on tables without triggers. docs/DATABASES.md has the exact rule.';
const CUTS: Readonly<Record<string, CommitMoment>> = {
  resetTheConnectionBeforeTheNextCommit: 'before',
  resetTheConnectionAfterTheNextCommit: 'after',
};

/**
 * Returns a PostgreSQL server for the option `hosts` of `program`. `program` rejects
 * with `MissingPackage` if `@electric-sql/pglite` is not installed.
 */
export function postgres(options: PostgresOptions = {}): Postgres {
  const { schema = '', extensions = [], port = 5432, reliable = false, ...others } = options;
  const [unknown] = Object.keys(others);
  if (unknown !== undefined) {
    throwInvalidOptions(`postgres has no option "${unknown}". Its options are schema, extensions, port and reliable.`);
  }
  if (!Number.isInteger(port) || port < 1 || port > 65_535)
    throwInvalidOptions(`${port} is not a valid port. Use an integer from 1 to 65535.`);
  let preparing: ReturnType<typeof prepared> | null = null;
  let fresh: () => Database;
  let member = 0;
  /** The database on the current disk. Each run has a new disk, and so does a member whose disk was wiped. */
  let present: { readonly disk: object; readonly database: Database } | null = null;
  return {
    reliable,
    blindSpots: [BLIND_SPOT],
    prepare: async (number) => {
      if (member !== 0 && member !== number) {
        throwInvalidOptions(
          `This PostgreSQL is member ${member}, and cannot be member ${number}, too. Call postgres() for each.`,
        );
      }
      member = number;
      preparing ??= prepared(schema, extensions);
      fresh = await preparing;
    },
    start: ({ host, load, onControl }) => {
      const disk = host.disk();
      if (present?.disk !== disk) present = { disk, database: fresh() };
      const server = new Server(host, present.database);
      onControl(({ type }) => CUTS[type] && server.cutNextCommit(CUTS[type]));
      const { createServer } = load('node:net') as typeof net;
      const secure = (plain: net.Socket): tls.TLSSocket => {
        const { TLSSocket } = load('node:tls') as typeof tls;
        return new TLSSocket(plain, { isServer: true });
      };
      createServer({ allowHalfOpen: true }, (socket) => server.accept(socket, secure)).listen(port);
    },
    lostCommit: () => ({
      name: 'lostCommit',
      weight: 2,
      plan: (_scene, draw) => {
        if (member === 0)
          throwInvalidOptions('`lostCommit` has no server. Put its PostgreSQL into `hosts` of `program`.');
        return [{ afterUs: 0, act: { type: 'control', member, command: { type: Object.keys(CUTS)[draw(2)] ?? '' } } }];
      },
    }),
  };
}

/** Starts the engine and creates the schema. Returns a function that restores this state. */
async function prepared(
  schema: SchemaSource | readonly SchemaSource[],
  named: readonly string[],
): Promise<() => Database> {
  const scripts = await readScripts(schema);
  const extensions = [...new Set([...DEFAULT_EXTENSIONS, ...named])];
  for (const name of extensionsIn(scripts)) {
    if (!extensions.includes(name) && (await hasExtension(name))) extensions.push(name);
  }
  const engine = await Engine.start(extensions);
  const libraries = rowsOf(engine, `select pg_ls_dir(setting) from pg_config where name = 'PKGLIBDIR'`).flat();
  const own = extensions.map((name) => (name === 'intarray' ? '_int' : name));
  for (const name of [...LIBRARIES, ...own].filter((each) => libraries.includes(`${each}.so`))) {
    rowsOf(engine, `load ${literal(name)}`);
  }
  rowsOf(engine, FUNCTIONS);
  for (const script of scripts) runScript(engine, script);
  rowsOf(engine, 'discard all');
  const sql = scripts.flatMap(({ statements }) => statements.map(({ text }) => text)).join(';\n');
  const setsInRoutines = scripts.some(({ statements }) => statements.some(({ text }) => hidesSet(text)));
  const routines = new Routines();
  routines.learn(sql);
  const reported = reportedSettings(engine);
  engine.checkpoint();
  return () => {
    engine.reset();
    return {
      engine,
      reported,
      routines: routines.copy(),
      customNames: new Set(customNamesIn(sql)),
      hidesSet: setsInRoutines,
      lastPid: 0,
    };
  };
}

function throwInvalidOptions(sentence: string): never {
  throw new PolderError('InvalidArgument', sentence);
}
