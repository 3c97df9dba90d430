/**
 * Test fixture: runs a member in its own process, which kills itself at a crash point. argv holds the member's options,
 * the name of the crash point, and the number of times to pass that point before crashing.
 */

import modules from 'node:module';
import { startMember } from '../src/embed/member/member.ts';
import { type FileSystem, realFileSystem } from '../src/storage/disk/file-system.ts';
import { LmdbStorage, type LmdbStorageOptions, type MemberStorage } from '../src/storage/lmdb-storage.ts';

const [config = '', crashPoint = '', hitsToSkip = '0'] = process.argv.slice(2);
let remainingSkips = Number(hitsToSkip);
/** Whether a new store holds a peer's snapshot. The next log sync may then record the switch to that store. */
let hasReceivedSnapshot = false;

function hitCrashPoint(name: string): void {
  if (name === crashPoint && remainingSkips-- === 0) process.kill(process.pid, 'SIGKILL');
}

/** Creates storage with crash points before and after the operations on a store. */
function createCrashingStorage(options: LmdbStorageOptions): MemberStorage {
  const stepsByToken = new Map<number, string>();
  const realStorage = new LmdbStorage({
    ...options,
    deliver: (token, result) => {
      const step = stepsByToken.get(token);
      hitCrashPoint(`${step} done`);
      if (step === 'fill') hasReceivedSnapshot = true;
      options.deliver(token, result);
    },
  });
  let activeStoreName = '';
  return {
    usage: () => realStorage.usage(),
    open: (token, name) => {
      activeStoreName = name;
      stepsByToken.set(token, 'open');
      realStorage.open(token, name);
    },
    create: (token, name) => {
      hitCrashPoint('create');
      stepsByToken.set(token, 'create');
      realStorage.create(token, name);
    },
    engine: (name) => {
      const engine = realStorage.engine(name);
      return {
        tree: (tree) => engine.tree(tree),
        record: engine.record,
        sizeBytes: engine.sizeBytes,
        settle: (outcome) => engine.settle(outcome),
        commit: (token, transaction) => {
          // A commit to any store other than the active one is a 'fill': it writes a peer's snapshot into a new store.
          const step = name === activeStoreName ? 'checkpoint' : 'fill';
          stepsByToken.set(token, step);
          engine.commit(token, transaction);
          hitCrashPoint(step);
        },
      };
    },
    keepOnly: (name) => {
      hitCrashPoint('remove stores');
      activeStoreName = name;
      hasReceivedSnapshot = false;
      realStorage.keepOnly(name);
      setTimeout(() => hitCrashPoint('remove stores soon'), 1);
    },
    close: () => realStorage.close(),
  };
}

/** Kills the process when log segments are created, removed or synced. */
const fileSystem: FileSystem = {
  ...realFileSystem,
  open: async (path, mode) => {
    const file = await realFileSystem.open(path, mode);
    if (mode === 'append' && path.includes('log-')) hitCrashPoint('open segment');
    return {
      write: (...args) => file.write(...args),
      read: (...args) => file.read(...args),
      datasync: async () => {
        hitCrashPoint('sync');
        // The crash points 'name' and 'name done' surround the sync that may record the new store's name in the log.
        if (hasReceivedSnapshot) hitCrashPoint('name');
        await file.datasync();
        hitCrashPoint('sync done');
        if (hasReceivedSnapshot) hitCrashPoint('name done');
      },
      sync: () => file.sync(),
      stat: () => file.stat(),
      truncate: (length) => file.truncate(length),
      close: () => file.close(),
    };
  },
  unlink: async (path) => {
    if (path.includes('log-')) hitCrashPoint('remove segment');
    await realFileSystem.unlink(path);
    if (path.includes('log-')) hitCrashPoint('remove segment done');
  },
};

const member = await startMember(JSON.parse(config), {
  fileSystem,
  createStorage: createCrashingStorage,
  sizes: {
    snapshotEntries: 20,
    trailingEntries: 5,
    segmentBytes: 4_096,
    checkpoints: { checkpointUs: 5_000 },
  },
});
// Node writes its compile cache only on a normal exit, and this process is always killed.
modules.flushCompileCache?.();
console.log(`started ${member.clientUrl}`);
