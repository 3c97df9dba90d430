/** Backs up and restores each kind of state, under each consensus protocol that can run it. */
import { existsSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { LocalNetwork, restoreReplicated, startMember, startReplicated, startReplicatedOnDisk } from '@polder/server';
import { restoreMember } from '@polder/server/internal';
import { replicatedSqlite, restoreSqlite } from '@polder/server/sqlite';
import { temporaryDirectory } from '@polder/test-support/directories';
import { describe, expect, onTestFinished, test, vi } from 'vitest';

const PATIENT = { timeoutMs: 30_000 };
const STRONG = { level: 'strong', ...PATIENT } as const;
const POLL = { timeout: 30_000 };
const TIMING = { electionTimeoutUs: 300_000, heartbeatUs: 30_000, proposalTimeoutUs: 30_000_000 };

class Words {
  words: string[] = [];
  apply = (word: string) => this.words.push(word);
  view = () => this.words;
}

class WordsInMemory extends Words {
  snapshot = () => this.words;
  restore(words: string[]) {
    this.words = words;
  }
}

class WordsOnDisk extends Words {
  #file = '';
  open(directory: string) {
    this.#file = join(directory, 'words');
    if (!existsSync(this.#file)) return null;
    const { words, record } = JSON.parse(readFileSync(this.#file, 'utf8'));
    this.words = words;
    return Uint8Array.from(record);
  }
  commit = (record: Uint8Array) =>
    writeFileSync(this.#file, JSON.stringify({ words: this.words, record: [...record] }));
  copy = () => [readFileSync(this.#file)];
  restore = (directory: string, copy: AsyncIterable<Uint8Array>) => writeFile(join(directory, 'words'), copy);
  close() {}
}

const MACHINE = {
  add: (member, word) => member.propose(word, PATIENT),
  list: (member) => member.read((words) => [...words], PATIENT),
  save: (member, file) => member.backup(file),
};

/** Each kind of state holds a list of words. */
const KINDS = {
  'the store and its registers': {
    protocols: ['raft', 'paxos', 'pbft'],
    start: (options) => startMember(options),
    restore: ({ name, ...options }) => restoreMember({ ...options, member: name }),
    async add(member, word) {
      await member.put('words', [...(await this.list(member)), word].join(), PATIENT);
      await expect.poll(() => member.registers.write(word, word, STRONG), POLL).toBeDefined();
    },
    async list(member) {
      const entry = await member.get('words', PATIENT);
      const words = entry ? Buffer.from(entry.value).toString().split(',') : [];
      for (const word of words) {
        const readRegister = async () => Buffer.from((await member.registers.read(word, STRONG)).value).toString();
        await expect.poll(readRegister, POLL).toBe(word);
      }
      return words;
    },
    async save(member, file) {
      const response = await fetch(`${member.clientUrl}/polder/snapshot`);
      await writeFile(file, Buffer.from(await response.arrayBuffer()));
    },
  },
  'a state machine in memory': {
    ...MACHINE,
    protocols: ['raft', 'paxos', 'pbft'],
    start: (options) => startReplicated({ ...options, stateMachine: () => new WordsInMemory() }),
    restore: restoreReplicated,
  },
  'a state machine on disk': {
    ...MACHINE,
    protocols: ['raft', 'paxos'],
    start: (options) => startReplicatedOnDisk({ ...options, stateMachine: () => new WordsOnDisk() }),
    restore: (options) => restoreReplicated({ ...options, stateMachine: () => new WordsOnDisk() }),
  },
  SQLite: {
    protocols: ['raft', 'paxos'],
    start: replicatedSqlite,
    restore: restoreSqlite,
    add: (db, word) =>
      db.batch(
        [{ text: 'create table if not exists words (word)' }, { text: `insert into words values ('${word}')` }],
        PATIENT,
      ),
    list: async (db, options = PATIENT) =>
      (await db.batch([{ text: 'select word from words' }], options))[0].rows.flat(),
    save: MACHINE.save,
  },
};

function createCluster(kind, consensus: string, size = consensus === 'pbft' ? 4 : 3) {
  const directory = temporaryDirectory();
  const network = new LocalNetwork();
  const names = Array.from({ length: size }, (_, index) => `m${index + 1}`);
  const members = names.map((name, index) => ({ name, id: index + 1, ...(size === 1 && { clientPort: 0 }) }));
  const placement = (name: string) => ({
    name,
    cluster: `of-${size}`,
    consensus,
    dataDirectory: join(directory, name),
  });
  const startOne = async (name: string, timing) => {
    const signing = consensus === 'pbft' && { signing: network.signingKeys(name, names) };
    const member = await kind.start({ ...placement(name), ...signing, members, network, timing, logLevel: 'silent' });
    onTestFinished(() => member.close({ graceful: false }));
    return member;
  };
  return {
    names,
    directory,
    restore: (file: string, which = names) =>
      Promise.all(which.map((name) => kind.restore({ ...placement(name), file }))),
    start: (which = names, timing = TIMING) => Promise.all(which.map((name) => startOne(name, timing))),
  };
}

async function createBackup(kind, consensus: string, word = 'saved'): Promise<string> {
  const file = join(temporaryDirectory(), 'backup');
  const [member] = await createCluster(kind, consensus, 1).start();
  await kind.add(member, word);
  await kind.save(member, file);
  await kind.add(member, 'unsaved');
  await member.close();
  return file;
}

/** Returns the error that stops a member, during its start or afterwards. */
const runUntilStopped = (cluster, name: string) =>
  cluster.start([name]).then(
    ([member]) => member.stopped,
    (error) => error,
  );

async function expectNoService(kind, cluster): Promise<void> {
  const warn = vi.spyOn(process, 'emitWarning').mockImplementation(() => {});
  onTestFinished(() => warn.mockRestore());
  const members = await cluster.start(cluster.names, { ...TIMING, proposalTimeoutUs: 1_000_000 });
  const countWarnings = () => warn.mock.calls.filter(([, options]) => options?.code === 'DataDiffers').length;
  await expect.poll(countWarnings, POLL).toBe(members.length);
  // SQLite retries until its caller's timeout.
  const message = kind === KINDS.SQLite ? /timed out|Only some/ : /Only some members were restored/;
  await Promise.all(members.map((member) => expect(kind.list(member, { timeoutMs: 1_500 })).rejects.toThrow(message)));
}

const CASES = Object.entries(KINDS).flatMap(([title, kind]) =>
  kind.protocols.map((consensus) => [title, consensus, kind] as const),
);

describe.each(CASES)('%s under %s', (_, consensus, kind) => {
  test('a restored cluster has the saved data, takes writes, and survives a restart', async () => {
    const cluster = createCluster(kind, consensus);
    await cluster.restore(await createBackup(kind, consensus));
    const members = await cluster.start();
    for (const member of members) expect(await kind.list(member)).toEqual(['saved']);
    await kind.add(members[1], 'new');
    await Promise.all(members.map((member) => member.close({ graceful: false })));
    for (const member of await cluster.start()) expect(await kind.list(member)).toEqual(['saved', 'new']);
  });

  test('one empty member fetches the restored data (PB30)', async () => {
    const cluster = createCluster(kind, consensus);
    await cluster.restore(await createBackup(kind, consensus), cluster.names.slice(1));
    for (const member of await cluster.start()) expect(await kind.list(member)).toEqual(['saved']);
  });

  test('empty members do not outvote a restored one', async () => {
    const cluster = createCluster(kind, consensus);
    await cluster.restore(await createBackup(kind, consensus), ['m2']);
    await expectNoService(kind, cluster);
  });
});

describe.each(['raft', 'paxos', 'pbft'])('under %s', (consensus) => {
  const kind = KINDS['a state machine in memory'];

  test('a member with another backup stops, and joins once it is restored from the right one', async () => {
    const cluster = createCluster(kind, consensus);
    const others = cluster.names.slice(1);
    const file = await createBackup(kind, 'raft');
    await cluster.restore(file, others);
    await cluster.restore(await createBackup(kind, 'pbft', 'other'), ['m1']);
    await cluster.start(others);
    expect(await runUntilStopped(cluster, 'm1')).toMatchObject({ code: 'DataDiffers' });
    rmSync(join(cluster.directory, 'm1'), { recursive: true });
    await cluster.restore(file, ['m1']);
    const [member] = await cluster.start(['m1']);
    expect(await kind.list(member)).toEqual(['saved']);
  });

  test('four empty members of five start no cluster without the fifth, which may be the restored one', async () => {
    const cluster = createCluster(kind, consensus, 5);
    const timing = { ...TIMING, electionTimeoutUs: 200_000, heartbeatUs: 20_000, proposalTimeoutUs: 2_000_000 };
    const [member] = await cluster.start(cluster.names.slice(0, -1), timing);
    await expect(kind.list(member, { timeoutMs: 30_000 })).rejects.toThrow('Start m5');
  });

  test('a restored member stops if the others have started an empty cluster before', async () => {
    const cluster = createCluster(kind, consensus, 5);
    const members = await cluster.start();
    for (const member of members) await expect.poll(() => kind.list(member), POLL).toEqual([]);
    await members[4].close();
    rmSync(join(cluster.directory, 'm5'), { recursive: true });
    await cluster.restore(await createBackup(kind, consensus), ['m5']);
    expect(await runUntilStopped(cluster, 'm5')).toMatchObject({ code: 'DataDiffers' });
  });

  test('a member does not start if its restore ended before the log was written', async () => {
    const cluster = createCluster(kind, consensus, 1);
    await cluster.restore(await createBackup(kind, consensus));
    const directory = join(cluster.directory, 'm1');
    for (const name of readdirSync(directory)) if (name.endsWith('.wal')) rmSync(join(directory, name));
    await expect(cluster.start()).rejects.toThrow('was interrupted');
  });
});

/** Restores m1 at index 1, as 0.3.0 did. A state machine needs a backup of a log without entries for that. */
async function restoreAtFirstIndex(kind, cluster): Promise<void> {
  if (kind !== KINDS['a state machine in memory']) return cluster.restore(await createBackup(kind, 'raft'), ['m1']);
  const file = join(temporaryDirectory(), 'backup');
  const [member] = await createCluster(kind, 'raft').start(['m1']);
  await member.backup(file, { local: true });
  await kind.restore({ file, cluster: 'of-3', dataDirectory: join(cluster.directory, 'm1'), bumpIndex: 0 });
}

test.each(['the store and its registers', 'a state machine in memory', 'SQLite'])(
  '%s: a directory without a backup id, as from 0.3.0, counts as restored',
  async (kindName) => {
    const kind = KINDS[kindName];
    const cluster = createCluster(kind, 'raft');
    await restoreAtFirstIndex(kind, cluster);
    const path = join(cluster.directory, 'm1', 'identity.json');
    writeFileSync(
      path,
      JSON.stringify({ ...JSON.parse(readFileSync(path, 'utf8')), backupId: undefined, checksums: undefined }),
    );
    await expectNoService(kind, cluster);
  },
);

describe.each([
  ['a state machine in memory', 'raft'],
  ['a state machine in memory', 'paxos'],
  ['a state machine in memory', 'pbft'],
  ['a state machine on disk', 'raft'],
])('after %s is restored under %s', (kindName, consensus) => {
  const kind = KINDS[kindName];

  test('no index, term or session id of its predecessors repeats', async () => {
    const file = join(temporaryDirectory(), 'backup');
    let cluster = createCluster(kind, consensus);
    let last = { index: 0, term: 0, token: undefined };
    // The fourth generation is beyond 2^31.
    for (let generation = 0; generation < 4; generation++) {
      const members = await cluster.start();
      const [member] = members;
      const session = await member.session(undefined, PATIENT);
      expect(Number(session.token.id)).toBeGreaterThan(last.index);
      expect((await member.proposeAt('saved', PATIENT)).term).toBeGreaterThan(last.term);
      if (last.token !== undefined)
        await expect((await member.session(last.token)).propose('late')).rejects.toMatchObject({
          code: 'SessionEnded',
        });
      await member.backup(file);
      last = { ...(await member.proposeAt('unsaved', PATIENT)), token: session.token };
      await Promise.all(members.map((each) => each.close({ graceful: false })));
      cluster = createCluster(kind, consensus);
      await cluster.restore(file);
    }
  });
});
