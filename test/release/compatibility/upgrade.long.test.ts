/** Performs the rolling upgrade of docs/operations/upgrades.md. Needs the git history. */
import { execFile } from 'node:child_process';
import { promisify } from 'node:util';
import { ClientError, connect, type RemoteStore } from '@polder/client';
import { POLDER, polderProgram } from '@polder/test-support/polder-process';
import { ProcessCluster, type ProcessMember, type ServerProgram } from '@polder/test-support/process-cluster';
import { buildRelease, isInHistory, LATEST_RELEASE } from '@polder/test-support/releases';
import { waitFor } from '@polder/test-support/waiting';
import { expect, onTestFinished, test, vi } from 'vitest';

const WRITES_PER_STEP = 10;
const POLLING = { pollMs: 100 };

const canRun = isInHistory(LATEST_RELEASE);
if (!canRun) console.warn(`SKIPPED: the upgrade test needs the commit ${LATEST_RELEASE.commit}`);

/** Each write stores its key as the value, and no key is written twice. */
const WRITERS = {
  'keys/': (store: RemoteStore, key: string) => store.put(key, key),
  'strong/': (store: RemoteStore, key: string) => store.registers.write(key, key, { level: 'strong' }),
  'eventual/': (store: RemoteStore, key: string) => store.registers.write(key, key, { level: 'eventual' }),
};

/** Writes at one member until `signal` aborts, and appends the keys of acknowledged writes. */
async function writeContinuously(store: RemoteStore, name: string, acknowledged: string[], signal: AbortSignal) {
  for (let round = 0; !signal.aborted; round++) {
    for (const [prefix, write] of Object.entries(WRITERS)) {
      const key = `${prefix}${name}/${round}`;
      try {
        await write(store, key);
        acknowledged.push(key);
      } catch (error) {
        if (!(error instanceof ClientError)) throw error;
      }
    }
  }
}

/** Returns what one member holds. Register reads are local, so they show what has been replicated to that member. */
async function readMember(store: RemoteStore) {
  const { entries: keys } = await store.range({ prefix: 'keys/' });
  const values = new Map(keys.map(({ key, text }) => [key, text]));
  for await (const { key, text } of store.registers.entries({ prefix: '' }, { level: 'eventual' }))
    values.set(key, text);
  return { keys, values };
}

async function transferLeadership(cluster: ProcessCluster, member: ProcessMember): Promise<void> {
  const args = [POLDER, 'transfer', member.name, '--endpoints', cluster.addresses.join()];
  const tryTransfer = async () => {
    // An election may interrupt the transfer, so only the resulting leader counts.
    await promisify(execFile)(process.execPath, args, { timeout: 30_000 }).catch(() => undefined);
    return (await cluster.leader()) === member;
  };
  await waitFor(`${member.name} to lead`, tryTransfer, POLLING);
}

test.runIf(canRun)(
  'a rolling upgrade from the latest release, with a rollback, loses no acknowledged write',
  async () => {
    const released = polderProgram({ checkout: buildRelease(LATEST_RELEASE) });
    const current = polderProgram({});
    const programs = new Map<ProcessMember, ServerProgram>();
    const cluster = await ProcessCluster.launch(
      { name: 'polder', command: (member, all) => (programs.get(member) ?? released).command(member, all) },
      3,
    );
    const stores: RemoteStore[] = [];
    const stopController = new AbortController();
    onTestFinished(async () => {
      stopController.abort();
      await Promise.all(stores.map((store) => store.close()));
      await cluster.close();
    });
    const acknowledged: string[] = [];
    const writers: Promise<void>[] = [];
    for (const { name, address } of cluster.members) {
      const store = await connect([address], { timeout: '5s' });
      stores.push(store);
      writers.push(writeContinuously(store, name, acknowledged, stopController.signal));
    }

    /** Waits until each of the members has acknowledged more writes of every kind. */
    const waitForWrites = async (members = cluster.members) => {
      const start = acknowledged.length;
      for (const prefix of members.flatMap(({ name }) => Object.keys(WRITERS).map((kind) => kind + name))) {
        const count = () => acknowledged.slice(start).filter((key) => key.startsWith(prefix)).length;
        await waitFor(`writes to ${prefix}`, () => count() >= WRITES_PER_STEP, POLLING);
      }
    };
    const restart = async (member: ProcessMember, program: ServerProgram) => {
      await cluster.kill(member, 'SIGTERM');
      await waitForWrites(cluster.members.filter((other) => other !== member));
      programs.set(member, program);
      cluster.startMember(member);
      await cluster.leader();
      await waitForWrites();
    };
    const lead = async (member: ProcessMember) => {
      await transferLeadership(cluster, member);
      await waitForWrites();
    };

    const [m1, m2, m3] = cluster.members as [ProcessMember, ProcessMember, ProcessMember];
    await waitForWrites();
    await restart(m1, current);
    // An upgraded leader has two old followers, and then an old leader has two upgraded ones.
    await lead(m1);
    await restart(m2, current);
    await lead(m3);
    // The release must be able to lead with a data directory that the current code has written to.
    await restart(m2, released);
    await lead(m2);
    await restart(m2, current);
    await restart(m3, current);
    stopController.abort();
    await Promise.all(writers);

    const findLostWrites = async (store: RemoteStore) => {
      const { values } = await readMember(store);
      return acknowledged.filter((key) => values.get(key) !== key);
    };
    for (const store of stores) await expect.poll(() => findLostWrites(store), { interval: 500 }).toEqual([]);
    await vi.waitFor(async () => {
      const [first, ...others] = await Promise.all(stores.map(readMember));
      expect(others).toEqual([first, first]);
    }, 60_000);
    // This rejects if a member has exited.
    await cluster.leader();
  },
);
