/** Replicated classes whose members run two versions of Polder side by side. Needs the git history. */
import { generateKeyPairSync } from 'node:crypto';
import { join } from 'node:path';
import { pathToFileURL } from 'node:url';
import * as current from '@polder/server';
import { temporaryDirectory } from '@polder/test-support/directories';
import { loopbackMembers } from '@polder/test-support/ports';
import { buildRelease, isInHistory, LATEST_RELEASE } from '@polder/test-support/releases';
import { describe, expect, onTestFinished, test, vi } from 'vitest';
import { PATIENT } from './members.ts';

class Coupons {
  ends = new Map<number, Date>();
  apply(atMs: number) {
    this.ends.set(atMs, new Date(atMs));
    return { count: this.ends.size };
  }
  snapshot(): Map<number, Date | string> {
    return this.ends;
  }
  restore(ends: Map<number, Date | string>) {
    this.ends = new Map([...ends].map(([key, end]) => [key, new Date(end)]));
  }
  view() {
    return this.ends;
  }
}

/** PBFT does not preserve dates, so this snapshot has their text. */
class ConvertedCoupons extends Coupons {
  override snapshot() {
    return new Map([...this.ends].map(([key, end]) => [key, end.toJSON()]));
  }
}

async function setUp(count: number, getOptions: (name: string) => object) {
  vi.spyOn(process, 'emitWarning').mockReturnValue();
  onTestFinished(() => void vi.restoreAllMocks());
  const url = pathToFileURL(join(buildRelease(LATEST_RELEASE), 'packages/server/dist/index.js'));
  const released = (await import(url.href)) as typeof current;
  const members = (await loopbackMembers(count)).map(({ name, id, peerPort }) => ({ name, id, peerPort }));
  const directory = temporaryDirectory();
  const log: string[] = [];
  const start = async (version: typeof current, name: string) => {
    const member = await version.startReplicated({
      name,
      members,
      dataDirectory: join(directory, name),
      stateMachine: () => new Coupons(),
      compareStatesMs: 50,
      logTo: { write: (line) => log.push(line) },
      ...getOptions(name),
    });
    onTestFinished(() => member.close({ graceful: false }));
    return member;
  };
  return { released, start, log };
}

const readEnds = (member: Pick<current.Replicated<number, unknown, Map<number, Date>>, 'read'>) =>
  member.read((ends) => [...ends.values()], PATIENT);

describe.runIf(isInHistory(LATEST_RELEASE))('beside the latest release', () => {
  test('both versions agree on a state with dates, and each opens the snapshot of the other', async () => {
    const { released, start, log } = await setUp(3, () => ({ snapshots: { keepEntries: 1 } }));
    const [first, second, old] = await Promise.all([start(current, 'm1'), start(current, 'm2'), start(released, 'm3')]);
    await (await first.session()).propose(1, PATIENT);
    // A comparison of the states follows each command, in an entry of its own.
    const { appliedIndex } = old.status();
    await (await old.session()).propose(2, PATIENT);
    await expect.poll(() => old.status().appliedIndex).toBeGreaterThan(appliedIndex + 2);
    for (const [member, otherVersion] of [
      [old, current],
      [second, released],
    ] as const) {
      await member.snapshot(PATIENT);
      await member.close();
      expect(await readEnds(await start(otherVersion, member.name))).toEqual([new Date(1), new Date(2)]);
    }
    expect(log.join()).not.toContain('diverged');
  });

  test('PBFT agrees on results and checkpoints, and transfers a converted state to that release', async () => {
    const names = ['m1', 'm2', 'm3', 'm4'];
    const pairs = new Map(names.map((name) => [name, generateKeyPairSync('ed25519')]));
    const publicKeys = Object.fromEntries(
      [...pairs].map(([name, { publicKey }]) => [name, publicKey.export({ type: 'spki', format: 'pem' })]),
    );
    const { released, start, log } = await setUp(4, (name) => ({
      consensus: 'pbft',
      stateMachine: () => new ConvertedCoupons(),
      signing: { privateKey: pairs.get(name)?.privateKey.export({ type: 'pkcs8', format: 'pem' }), publicKeys },
    }));
    const members = await Promise.all(names.map((name, index) => start(index < 2 ? current : released, name)));
    const session = await members[0]?.session(undefined, PATIENT);
    await members[3]?.close();
    // Each checkpoint needs the same bytes from both versions, and the log does not reach beyond the second.
    for (let count = 1; count <= 600; count++) expect(await session?.propose(count, PATIENT)).toEqual({ count });
    const caughtUp = await start(released, 'm4');
    expect(await readEnds(caughtUp)).toHaveLength(600);
    for (const member of [members[2], caughtUp]) {
      await member?.close();
      expect(await readEnds(await start(current, `${member?.name}`))).toHaveLength(600);
    }
    expect(log.join()).not.toContain('diverged');
  });
});
