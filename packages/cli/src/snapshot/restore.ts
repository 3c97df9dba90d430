import { readdir, rm } from 'node:fs/promises';
import { join, resolve } from 'node:path';
import { CRASH_TOLERANT_PROTOCOLS } from '@polder/core/internal';
import { restoreMember } from '@polder/server/internal';
import { CLUSTER_FILE_VERSION, writeClusterFile } from '../cluster/cluster-file.ts';
import { CommandError, ExitCode, messageOf } from '../exit-code.ts';
import { makeDirectory } from '../files/make-directory.ts';
import { pluralize } from '../format-count.ts';
import { polderCommand, shellQuote } from '../shell-command.ts';
import type { Terminal } from '../terminal.ts';
import { type ClusterPlan, planNewCluster } from '../up/plan.ts';
import { describeRegisters, inspectSnapshot } from './inspect.ts';

export interface RestoreFlags {
  readonly data: string;
  readonly members?: number;
  readonly basePort?: number;
  readonly name?: string;
  readonly cluster?: string;
  readonly consensus: string;
  readonly bumpRevision: number;
}

/** The smallest clusters that tolerate one faulty member. */
const DEFAULT_MEMBER_COUNT = 3;
const DEFAULT_PBFT_MEMBER_COUNT = 4;

/** Verifies the whole backup before creating anything. On failure, deletes whatever was created. */
export async function restoreSnapshot(file: string, options: RestoreFlags, terminal: Terminal): Promise<void> {
  const directory = resolve(options.data);
  const { name, cluster, consensus, bumpRevision } = options;
  const members =
    options.members ??
    (CRASH_TOLERANT_PROTOCOLS.includes(consensus) ? DEFAULT_MEMBER_COUNT : DEFAULT_PBFT_MEMBER_COUNT);
  if ((name === undefined) !== (cluster === undefined)) {
    throw new CommandError(
      ExitCode.usage,
      'Use --name and --cluster together: they name the member and its new cluster.',
    );
  }
  if (name !== undefined && options.members !== undefined) {
    throw new CommandError(
      ExitCode.usage,
      'Use either --members, for a cluster on this machine, or --name, for a single member.',
    );
  }
  const directoryExisted = await assertEmptyDirectory(directory);
  const { revision, keys, registers } = await inspectSnapshot(file);
  const buckets = registers?.buckets ?? [];
  terminal.progress(describeRegisters(registers));
  const description = `${pluralize(keys, 'key')} at revision ${revision + bumpRevision}`;
  if (name !== undefined && cluster !== undefined) {
    const member = { file, dataDirectory: directory, cluster, member: name, consensus, bumpRevision };
    await restoreOrCleanUp(directory, directoryExisted, () => restoreMember(member));
    terminal.progress(`Restored ${description} to ${directory}, for member ${name} of the new cluster ${cluster}.`);
    if (buckets.length > 0)
      terminal.progress(`Start it with the same buckets: ${JSON.stringify({ registers: { buckets } })}`);
    return;
  }
  const plan = await planNewCluster(members, options.basePort);
  await restoreOrCleanUp(directory, directoryExisted, () =>
    restoreAll(directory, plan, { file, consensus, bumpRevision }),
  );
  const bucketFlags = buckets.map(({ prefix, admits }) =>
    admits === 'any' ? '' : ` --${admits}-prefix ${shellQuote(prefix)}`,
  );
  const consensusFlag = consensus === 'raft' ? '' : ` --consensus ${consensus}`;
  terminal.progress(
    `Restored ${description} to ${directory}, for a new ${members}-member cluster. Start it: ${polderCommand()} up --data ${shellQuote(options.data)}${consensusFlag}${bucketFlags.join('')}`,
  );
}

async function restoreAll(
  directory: string,
  plan: ClusterPlan,
  source: { readonly file: string; readonly consensus: string; readonly bumpRevision: number },
): Promise<void> {
  makeDirectory(directory);
  for (const { name: member } of plan.members) {
    await restoreMember({ ...source, dataDirectory: join(directory, member), cluster: plan.cluster, member });
  }
  const control = { url: '', token: '' };
  writeClusterFile(directory, { version: CLUSTER_FILE_VERSION, breakable: false, pid: 0, control, ...plan });
}

async function restoreOrCleanUp(
  directory: string,
  directoryExisted: boolean,
  restore: () => Promise<void>,
): Promise<void> {
  try {
    await restore();
  } catch (error) {
    const leftoverNote = await removeRestored(directory, directoryExisted).then(
      () => '',
      () => ` Incomplete data is still in ${directory}.`,
    );
    throw new CommandError(
      ExitCode.failure,
      `Nothing was restored: ${messageOf(error).replace(/\.?$/, '.')}${leftoverNote}`,
      {
        cause: error,
      },
    );
  }
}

/** Deletes the restored files. A pre-existing directory is kept, because it may be a mount point. */
async function removeRestored(directory: string, directoryExisted: boolean): Promise<void> {
  const paths = directoryExisted ? (await listFiles(directory)).map((name) => join(directory, name)) : [directory];
  for (const path of paths) await rm(path, { recursive: true, force: true });
}

/** Throws if the directory has files. Returns whether it exists. */
async function assertEmptyDirectory(directory: string): Promise<boolean> {
  let names: string[] = [];
  try {
    names = await listFiles(directory);
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code !== 'ENOENT') throw error;
    return false;
  }
  if (names.length === 0) return true;
  const text = `${directory} is not empty (${names.slice(0, 3).join(', ')}). Restore to a new directory.`;
  throw new CommandError(ExitCode.failure, text);
}

/** Ignores lost+found, which ext4 creates on each new file system. */
async function listFiles(directory: string): Promise<string[]> {
  return (await readdir(directory)).filter((name) => name !== 'lost+found');
}
