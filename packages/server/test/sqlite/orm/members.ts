/** Starts members for the ORM adapter tests. Test files that import this module must call `afterEach(closeMembers)`. */
import { join } from 'node:path';
import { temporaryDirectory } from '@polder/test-support/directories';
import { track } from '@polder/test-support/in-process-cluster';
import { LocalNetwork } from '../../../src/host/local-network.ts';
import { type ReplicatedSqlite, replicatedSqlite, restoreSqlite } from '../../../src/sqlite/index.ts';

const MEMBERS = ['a', 'b', 'c'].map((name, index) => ({ name, id: index + 1 }));

export type Triple<Item> = [Item, Item, Item];

/** Starts three members, empty or restored from `file`, and returns the result of `connect` for each. */
export async function startMembers<Client>(
  connect: (db: ReplicatedSqlite) => Client,
  file?: string,
): Promise<Triple<Client>> {
  const [directory, network] = [temporaryDirectory(), new LocalNetwork()];
  const startups = MEMBERS.map(async ({ name }) => {
    const dataDirectory = join(directory, name);
    if (file !== undefined) await restoreSqlite({ file, dataDirectory, name });
    return track(replicatedSqlite({ name, members: MEMBERS, network, dataDirectory }));
  });
  return (await Promise.all(startups)).map(connect) as Triple<Client>;
}

/** Returns the result of a query or, if it fails, the fields that identify the SQLite error. */
export async function captureOutcome(query: () => PromiseLike<unknown>): Promise<unknown> {
  try {
    return { result: await query() };
  } catch (thrown) {
    // Drizzle's proxy driver wraps errors.
    const error = (thrown as Error).message.startsWith('Failed query') ? (thrown as Error).cause : thrown;
    const { code, errcode, message } = error as { code: string; errcode?: number; message: string };
    if (errcode === undefined) throw thrown;
    return { code, errcode, message };
  }
}
