/** A simulated PostgreSQL server, which runs as an additional host beside a simulated program. */
import type * as net from 'node:net';
import type * as tls from 'node:tls';
import { PolderError } from '@polder/core/base/internal';
import type { FaultSource } from '@polder/core/simulation/internal';
import type { HostService } from '../../node/program.ts';
import { Engine, hasExtension } from './engine.ts';
import { INSTALL_FUNCTIONS_SQL } from './functions.ts';
import { quoteLiteral } from './messages.ts';
import { findCreatedExtensions, readScripts, runScript, type SchemaSource } from './schema.ts';
import { type CommitFaultTiming, type Database, Server } from './server.ts';
import { queryRows, readReportedSettings } from './settings.ts';
import { containsSetInRoutine, findCustomSettingNames, Routines } from './sql-text.ts';

/** Options of `postgres`. */
export interface PostgresOptions {
  /**
   * SQL statements, the URL of a SQL file (such as the output of `pg_dump`), or an ordered list of migrations. Each run
   * starts with the tables and rows that they create.
   */
  readonly schema?: string | URL | readonly (string | URL)[];
  /**
   * Additional extensions that the program creates. They must be in PGlite's `contrib` folder. There is no need to list
   * `citext`, `pgcrypto`, `uuid-ossp` or extensions that `schema` creates.
   */
  readonly extensions?: readonly string[];
  /** Default: 5432. */
  readonly port?: number;
  /**
   * Whether the server's process, disk and clock are exempt from faults. Its network links can still fail.
   * Default: false.
   */
  readonly reliable?: boolean;
  /** Whether the server starts with one `serializationFailure` fault pending. Meant for test bodies. Default: false. */
  readonly serializationFailure?: boolean;
}

/** A PostgreSQL server, to be passed in the `hosts` option of `program`. */
export interface Postgres extends HostService {
  /**
   * Returns a fault that resets the connection during the next commit, either before or after the commit takes effect.
   */
  lostCommit(): FaultSource;
  /**
   * Returns a fault that fails one `COMMIT` with error 40001. It hits only a SERIALIZABLE transaction that has written
   * and overlaps another SERIALIZABLE transaction.
   */
  serializationFailure(): FaultSource;
}

/** The libraries that PostgreSQL loads on demand. */
const LIBRARIES = ['plpgsql', 'dict_snowball'];
/** Extensions that ORMs create when they connect. */
const DEFAULT_EXTENSIONS = ['citext', 'pgcrypto', 'uuid-ossp'];
const SERIALIZATION_FAILURE_COMMAND = 'failASerializableCommit';
const LOST_COMMIT_COMMANDS: Readonly<Record<string, CommitFaultTiming>> = {
  resetTheConnectionBeforeTheNextCommit: 'before',
  resetTheConnectionAfterTheNextCommit: 'after',
};

/**
 * Creates a PostgreSQL server for the `hosts` option of `program`. If `@electric-sql/pglite` is not installed,
 * `program` rejects with `MissingPackage`.
 *
 * @param options The server's schema, extensions and port, and its exposure to faults.
 */
export function postgres(options: PostgresOptions = {}): Postgres {
  const {
    schema = '',
    extensions = [],
    port = 5432,
    reliable = false,
    serializationFailure = false,
    ...unknownOptions
  } = options;
  const [unknownOption] = Object.keys(unknownOptions);
  if (unknownOption !== undefined) {
    throwInvalidOptions(
      `postgres has no option "${unknownOption}". Its options are schema, extensions, port, reliable and serializationFailure.`,
    );
  }
  if (!Number.isInteger(port) || port < 1 || port > 65_535)
    throwInvalidOptions(`${port} is not a valid port. Use an integer from 1 to 65535.`);
  let preparation: ReturnType<typeof prepareDatabase> | null = null;
  let resetDatabase: () => Database;
  /** The ID of the simulated host that runs this server, or 0 until `prepare` is called. */
  let member = 0;
  /** The database on the current disk. Each run starts with a new disk, and so does a host after a `wipe` fault. */
  let storage: { readonly disk: object; readonly database: Database } | null = null;
  /** Returns a fault that sends the server one of these commands. */
  const createFault = (name: string, commands: readonly string[]): FaultSource => ({
    name,
    weight: 2,
    plan: (_scene, randomInt) => {
      if (member === 0)
        throwInvalidOptions(`\`${name}\` has no server. Pass the server in the \`hosts\` option of \`program\`.`);
      const command = { type: commands[randomInt(commands.length)] ?? '' };
      return [{ afterUs: 0, act: { type: 'control', member, command } }];
    },
  });
  return {
    reliable,
    prepare: async (memberId) => {
      if (member !== 0 && member !== memberId) {
        throwInvalidOptions(
          `This PostgreSQL is member ${member}, and cannot be member ${memberId} as well. Call postgres() once per host.`,
        );
      }
      member = memberId;
      preparation ??= prepareDatabase(schema, extensions);
      resetDatabase = await preparation;
    },
    start: ({ host, load, onControl }) => {
      const disk = host.disk();
      if (storage?.disk !== disk) storage = { disk, database: resetDatabase() };
      const server = new Server(host, storage.database);
      onControl(({ type }) => LOST_COMMIT_COMMANDS[type] && server.loseNextCommit(LOST_COMMIT_COMMANDS[type]));
      onControl(({ type }) => type === SERIALIZATION_FAILURE_COMMAND && server.serializationFault.arm());
      if (serializationFailure) server.serializationFault.arm();
      const { createServer } = load('node:net') as typeof net;
      const upgradeToTls = (plainSocket: net.Socket): tls.TLSSocket => {
        const { TLSSocket } = load('node:tls') as typeof tls;
        return new TLSSocket(plainSocket, { isServer: true });
      };
      createServer({ allowHalfOpen: true }, (socket) => server.accept(socket, upgradeToTls)).listen(port);
    },
    lostCommit: () => createFault('lostCommit', Object.keys(LOST_COMMIT_COMMANDS)),
    serializationFailure: () => createFault('serializationFailure', [SERIALIZATION_FAILURE_COMMAND]),
  };
}

/** Starts PGlite and creates the schema. Returns a function that resets the database to this initial state. */
async function prepareDatabase(
  schema: SchemaSource | readonly SchemaSource[],
  requestedExtensions: readonly string[],
): Promise<() => Database> {
  const scripts = await readScripts(schema);
  const extensions = [...new Set([...DEFAULT_EXTENSIONS, ...requestedExtensions])];
  for (const name of findCreatedExtensions(scripts)) {
    if (!extensions.includes(name) && (await hasExtension(name))) extensions.push(name);
  }
  const engine = await Engine.start(extensions);
  const libraries = queryRows(engine, `select pg_ls_dir(setting) from pg_config where name = 'PKGLIBDIR'`).flat();
  const extensionLibraries = extensions.map((name) => (name === 'intarray' ? '_int' : name));
  for (const name of [...LIBRARIES, ...extensionLibraries].filter((each) => libraries.includes(`${each}.so`))) {
    queryRows(engine, `load ${quoteLiteral(name)}`);
  }
  queryRows(engine, INSTALL_FUNCTIONS_SQL);
  for (const script of scripts) runScript(engine, script);
  queryRows(engine, 'discard all');
  const sql = scripts.flatMap(({ statements }) => statements.map(({ text }) => text)).join(';\n');
  const hasSetInRoutine = scripts.some(({ statements }) => statements.some(({ text }) => containsSetInRoutine(text)));
  const routines = new Routines();
  routines.addDefinitions(sql);
  const reportedSettings = readReportedSettings(engine);
  engine.takeSnapshot();
  return () => {
    engine.reset();
    return {
      engine,
      reportedSettings,
      routines: routines.copy(),
      customSettingNames: new Set(findCustomSettingNames(sql)),
      hasSetInRoutine,
      lastPid: 0,
    };
  };
}

function throwInvalidOptions(message: string): never {
  throw new PolderError('InvalidArgument', message);
}
