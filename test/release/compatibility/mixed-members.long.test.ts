/** Embedded stores and SQLite whose members run two versions of Polder side by side. Needs the git history. */
import { join } from 'node:path';
import { pathToFileURL } from 'node:url';
import { startMember } from '@polder/server';
import { replicatedSqlite } from '@polder/server/sqlite';
import { temporaryDirectory } from '@polder/test-support/directories';
import { loopbackMembers } from '@polder/test-support/ports';
import { buildRelease, isInHistory, LATEST_RELEASE } from '@polder/test-support/releases';
import { describe, expect, onTestFinished, test } from 'vitest';
import { PATIENT } from './members.ts';

const importReleased = (path: string) =>
  import(pathToFileURL(join(buildRelease(LATEST_RELEASE), 'packages/server/dist', path)).href);

interface Place {
  name: string;
  members: { name: string; id: number; peerPort: number }[];
  dataDirectory: string;
}

/** Starts three members of the latest release, and upgrades one after the other. `use` gets all members at each step. */
async function upgradeInSteps<Member extends { close(): Promise<void> }>(
  startReleased: (place: Place) => Promise<Member>,
  startCurrent: (place: Place) => Promise<Member>,
  use: (members: readonly Member[], step: number) => Promise<void>,
): Promise<void> {
  const members = (await loopbackMembers(3)).map(({ name, id, peerPort }) => ({ name, id, peerPort }));
  const directory = temporaryDirectory();
  const places = members.map(({ name }) => ({ name, members, dataDirectory: join(directory, name) }));
  const running: Member[] = await Promise.all(places.map(startReleased));
  onTestFinished(async () => void (await Promise.all(running.map((member) => member.close()))));
  await use(running, 0);
  for (const [index, place] of places.entries()) {
    await running[index]?.close();
    running[index] = await startCurrent(place);
    await use(running, index + 1);
  }
}

describe.runIf(isInHistory(LATEST_RELEASE))('beside the latest release', () => {
  test('each embedded member writes keys and expiring registers that all others read', async () => {
    let count = 0;
    await upgradeInSteps<Awaited<ReturnType<typeof startMember>>>(
      (await importReleased('index.js')).startMember,
      startMember,
      async (members) => {
        for (const member of members) {
          await member.put(`key/${++count}`, '', PATIENT);
          await member.registers.write(`${count}`, '', { level: 'eventual', ttl: '1h', copies: 3, ...PATIENT });
        }
        for (const member of members) {
          expect((await member.range({ prefix: 'key/' }, PATIENT)).count).toBe(count);
          expect((await member.registers.range('', { level: 'eventual', ...PATIENT })).entries).toHaveLength(count);
        }
      },
    );
  });

  test('each member of SQLite takes the write lock in turn, and no increment is lost', async () => {
    await upgradeInSteps<Awaited<ReturnType<typeof replicatedSqlite>>>(
      (await importReleased('sqlite/index.js')).replicatedSqlite,
      replicatedSqlite,
      async (members, step) => {
        const migration = 'CREATE TABLE counter (value INTEGER); INSERT INTO counter VALUES (0)';
        for (const db of members) await db.migrate({ name: 'counter', sql: migration }, PATIENT);
        const increments = members.map((db) =>
          db.transaction(`increment ${step}`, (sql) => {
            const value = Number(sql.prepare('SELECT value FROM counter').get()?.['value']);
            sql.prepare('UPDATE counter SET value = ?').run(value + 1);
          }),
        );
        await Promise.all(
          increments.flatMap((increment) => Array.from({ length: 10 }, () => increment.within(PATIENT)())),
        );
        for (const db of members)
          expect(await db.read((sql) => sql.prepare('SELECT value FROM counter').all(), PATIENT)).toEqual([
            {
              value: 30 * (step + 1),
            },
          ]);
      },
    );
  });
});
