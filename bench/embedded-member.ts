/** The state machine that the benchmark's processes embed: the key-value store, a minimal byte counter, or SQLite. */
import { randomUUID } from 'node:crypto';
import { resolve } from 'node:path';
import { pathToFileURL } from 'node:url';
import { type EmbeddedOptions, type Member, type Placement, startMember, startReplicated } from '@polder/server';
import { type ReplicatedSqlite, replicatedSqlite, type SqliteOptions } from '@polder/server/sqlite';

export type EmbeddedKind = 'store' | 'machine' | 'sqlite';

export interface EmbeddedMember extends Pick<Member, 'events' | 'transferLeadership' | 'close'> {
  status(): Pick<ReturnType<Member['status']>, 'role'>;
  /** Resolves once the write is durable on a majority and applied locally. */
  write(value: Uint8Array): Promise<unknown>;
  /** Only for SQLite. */
  readonly reader?: Pick<ReplicatedSqlite, 'read'>;
  /** Only for SQLite: inserts a row with a random key into a table with a secondary index. */
  readonly writeRandom?: (value: Uint8Array) => Promise<unknown>;
}

const KEY_COUNT = 10_000;
export const SCHEMA = `create table bench (id integer primary key, value blob);
  create table scattered (id text not null primary key, rank integer, value blob); create index by_rank on scattered (rank)`;

/** If `checkout` is given, the SQLite implementation is loaded from the build output of that Polder checkout. */
export async function startEmbedded(
  kind: EmbeddedKind,
  options: EmbeddedOptions & Placement,
  checkout = '',
): Promise<EmbeddedMember> {
  switch (kind) {
    case 'store': {
      const member = await startMember(options);
      let writeCount = 0;
      return toEmbeddedMember(member, (value) => member.put(`bench/${writeCount++ % KEY_COUNT}`, value));
    }
    case 'sqlite': {
      const entry = pathToFileURL(resolve(checkout, 'packages/server/dist/sqlite/index.js')).href;
      const sqlite =
        checkout === ''
          ? { replicatedSqlite }
          : ((await import(entry)) as { replicatedSqlite: typeof replicatedSqlite });
      const db = await sqlite.replicatedSqlite(options as SqliteOptions);
      const insert = db.transaction('insert', (sql, id: string, value: Uint8Array) => {
        sql.prepare('insert into scattered values (?, random(), ?)').run(id, value);
      });
      const put = db.transaction('put', (sql, id: number, value: Uint8Array) => {
        sql.prepare('insert or replace into bench values (?, ?)').run(id, value);
      });
      void db.migrate(SCHEMA).catch(() => undefined);
      let writeCount = 0;
      const writeRandom = (value: Uint8Array) => insert(randomUUID(), value);
      return { ...toEmbeddedMember(db, (value) => put(writeCount++ % KEY_COUNT, value)), reader: db, writeRandom };
    }
    case 'machine': {
      const identityCodec = { encode: (value: Uint8Array) => value, decode: (value: Uint8Array) => value };
      const createByteCounter = () => {
        let sizeBytes = 0;
        return {
          apply: (value: Uint8Array): number => {
            sizeBytes += value.length;
            return sizeBytes;
          },
          snapshot: () => sizeBytes,
          restore: (size: number) => {
            sizeBytes = size;
          },
          view: () => sizeBytes,
        };
      };
      const replicated = await startReplicated({
        ...options,
        stateMachine: createByteCounter,
        codecs: { command: identityCodec },
      });
      return toEmbeddedMember(replicated, (value) => replicated.propose(value));
    }
  }
}

function toEmbeddedMember(
  member: Pick<EmbeddedMember, 'events' | 'status' | 'transferLeadership' | 'close'>,
  write: EmbeddedMember['write'],
): EmbeddedMember {
  return {
    events: member.events,
    status: () => member.status(),
    transferLeadership: (to, options) => member.transferLeadership(to, options),
    close: (options) => member.close(options),
    write,
  };
}
