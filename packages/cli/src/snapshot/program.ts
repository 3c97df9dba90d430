import { PROTOCOLS } from '@polder/core/internal';
import { type Command, Option } from 'commander';
import { MAX_MEMBERS } from '../cluster/cluster-file.ts';
import { clusterCommand, timeoutOption } from '../cluster/command.ts';
import { type ClusterFlags, locateCluster } from '../cluster/locate.ts';
import { integerParser } from '../integer-flag.ts';
import type { Terminal } from '../terminal.ts';
import { exportSnapshot } from './export.ts';
import { describeRegisters, formatSummary, inspectSnapshot } from './inspect.ts';
import { type RestoreFlags, restoreSnapshot } from './restore.ts';
import { type SaveOptions, saveSnapshot } from './save.ts';

export function addSnapshotCommand(program: Command, terminal: Terminal): void {
  const snapshot = program.command('snapshot').description('back up a cluster to a file, and restore it');
  clusterCommand(snapshot, 'save <file>')
    .description('save the data of a running cluster to a file')
    .option('--member <name>', 'member to read from (default: the leader, which has the newest data)')
    .option('--allow-stale', 'exit with 0 instead of 2 if the backup may lack acknowledged writes')
    .addOption(timeoutOption('time limit for finding that member, in milliseconds'))
    .addHelpText(
      'after',
      '\nThe file has a Polder-specific format. For a file that etcdctl can read, see "polder snapshot export".',
    )
    .action((file: string, options: ClusterFlags & SaveOptions) =>
      saveSnapshot(locateCluster(options), file, options, terminal),
    );
  snapshot
    .command('status <file>')
    .description('verify a whole backup file and summarize its contents')
    .option('--json', 'print JSON')
    .action(async (file: string, options: { json?: boolean }) => {
      const summary = await inspectSnapshot(file);
      terminal.data(options.json ? JSON.stringify(summary) : formatSummary(summary));
      if (!options.json) terminal.progress(describeRegisters(summary.registers));
    });
  snapshot
    .command('export <file> <etcd-file>')
    .description('convert a backup to an etcd snapshot, for "etcdctl snapshot restore"')
    .action((file: string, etcdFile: string) => exportSnapshot(file, etcdFile, terminal));
  snapshot
    .command('restore <file>')
    .description('create the data directories of a new cluster from a backup')
    .requiredOption('--data <dir>', 'new or empty directory, for "polder up" or, with --name, for "polder serve"')
    .option(
      '--members <n>',
      'size of a new cluster on this machine (default: 3, or 4 for pbft)',
      integerParser(1, MAX_MEMBERS),
    )
    .option(
      '--base-port <port>',
      'first port; each member uses two consecutive ports (default: free ports)',
      integerParser(1, 65_000),
    )
    .option('--name <name>', 'create only the directory of this member; repeat for each member, with the same file')
    .option('--cluster <name>', 'with --name: name of the new cluster, which must not have been used before')
    .addOption(
      new Option('--consensus <protocol>', 'consensus protocol of the new cluster')
        .choices(Object.keys(PROTOCOLS))
        .default('raft'),
    )
    .option(
      '--bump-revision <n>',
      'increase the revision by n and compact the history, so that clients that saw later revisions resynchronize; ' +
        '0 keeps the revision and the history',
      integerParser(0, 1_000_000_000_000),
      1_000_000_000,
    )
    .addHelpText(
      'after',
      '\nRestore all members from the same file, with the same --bump-revision. Only the data is restored, not the membership,\n' +
        'sessions or requests in progress. The new cluster rejects members of the old one.',
    )
    .action((file: string, options: RestoreFlags) => restoreSnapshot(file, options, terminal));
}
