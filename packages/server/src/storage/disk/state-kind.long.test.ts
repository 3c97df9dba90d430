import { readFile, rm, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { temporaryDirectory } from '@polder/test-support/directories';
import { beforeEach, describe, expect, it } from 'vitest';
import { startMember } from '../../embed/member/member.ts';
import { startReplicated } from '../../embed/state-machine/replicated.ts';
import { LocalNetwork } from '../../host/local-network.ts';
import { FileDisk } from './file-disk.ts';

let dataDirectory = '';

beforeEach(() => {
  dataDirectory = temporaryDirectory();
});

const createCounter = () => ({
  apply: ({ add }: { add: number }) => add,
  snapshot: () => 1,
  restore() {},
  view: () => 1,
});
const SMALL_LOG = { sizes: { snapshotEntries: 3, trailingEntries: 0, segmentBytes: 100 } };

async function populateStore(storage: 'lmdb' | 'memory', puts: number): Promise<void> {
  const store = await startMember({ dataDirectory, storage }, SMALL_LOG);
  for (let i = 0; i < puts; i++) await store.put('order', `${i}`);
  await store.close();
}

async function populateStateMachine(commands: number): Promise<void> {
  const machine = await startReplicated({ dataDirectory, stateMachine: createCounter }, SMALL_LOG);
  for (let i = 0; i < commands; i++) await machine.propose({ add: i });
  await machine.close();
}

/** Rewrites the identity file as in the first release, without the state kind (store or state machine). */
async function removeRecordedKind(): Promise<void> {
  const file = join(dataDirectory, 'identity.json');
  const {
    state: _state,
    checksums: _checksums,
    logEnd: _logEnd,
    ...identity
  } = JSON.parse(await readFile(file, 'utf8'));
  await writeFile(file, JSON.stringify(identity));
  // Also remove the `registers` folder, which would reveal that the directory holds a store. A real store can lack this
  // folder if creating it failed, or if the member joined later.
  await rm(join(dataDirectory, 'registers'), { recursive: true, force: true });
}

describe('a data directory', () => {
  it.each([
    ['a store on disk', () => populateStore('lmdb', 1)],
    ['an in-memory store with only a log', () => populateStore('memory', 1)],
    ['an in-memory store with a snapshot', () => populateStore('memory', 9)],
  ])('a state machine rejects the directory of %s, and leaves it unchanged', async (label, populate) => {
    await populate();
    for (const prepareIdentity of [async () => {}, removeRecordedKind]) {
      await prepareIdentity();
      await expect(startReplicated({ dataDirectory, stateMachine: createCounter })).rejects.toMatchObject({
        code: 'WrongState',
      });
    }
    const storage = label.includes('memory') ? 'memory' : 'lmdb';
    const store = await startMember({ dataDirectory, storage });
    expect(await store.get('order')).not.toBeNull();
    await store.close();
  });

  it.each([1, 9])('a store rejects the directory of a state machine (%i commands)', async (commands) => {
    await populateStateMachine(commands);
    for (const prepareIdentity of [async () => {}, removeRecordedKind]) {
      await prepareIdentity();
      await expect(startMember({ dataDirectory })).rejects.toMatchObject({ code: 'WrongState' });
    }
    await populateStateMachine(1);
  });

  it('records the state machine’s name the first time one is given', async () => {
    const open = async (state: 'machine' | 'machine a' | 'machine b'): Promise<void> => {
      await (await FileDisk.open(dataDirectory, { cluster: 'c', member: 'm', state })).close();
    };
    await open('machine');
    await open('machine a');
    await open('machine');
    await expect(open('machine b')).rejects.toThrow('contains the state machine "a"');
  });
});

it('members of a key-value store reject a peer that runs a custom state machine, and keep working', async () => {
  const network = new LocalNetwork();
  const members = ['a', 'b', 'c'].map((name, index) => ({ name, id: index + 1 }));
  const timing = { electionTimeoutUs: 100_000, heartbeatUs: 10_000 };
  const stores = await Promise.all(members.map(({ name }) => startMember({ name, members, network, timing })));
  await stores[0]?.put('order', 'paid');
  await stores.pop()?.close();
  const machine = await startReplicated({ name: 'c', members, network, timing, stateMachine: createCounter });
  await expect(machine.propose({ add: 1 }, { timeoutMs: 300 })).rejects.toMatchObject({ outcome: expect.any(String) });
  await stores[0]?.put('order', 'sent');
  await Promise.all([machine, ...stores].map((member) => member.close()));
});
