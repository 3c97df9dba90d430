import type { Command } from 'commander';
import { clusterCommand, timeoutOption } from '../cluster/command.ts';
import { type ClusterFlags, locateCluster } from '../cluster/locate.ts';
import { WRITE_EXIT_CODES, withExitCodes } from '../command-help.ts';
import { compact, del, get, type KvOptions, put, type TxnOptions, txn } from '../commands/kv.ts';
import { type WatchOptions, watch } from '../commands/watch.ts';
import { integerParser } from '../integer-flag.ts';
import { parseLeaseId } from '../lease/lease-id.ts';
import { withInterruptSignal } from '../simulate/interruption.ts';
import type { Terminal } from '../terminal.ts';

export function addKvCommands(program: Command, terminal: Terminal): void {
  kvCommand(program, 'get <key> [end]')
    .description('read a key, or all keys from <key> up to, but not including, [end]')
    .option('--prefix', 'read all keys with this prefix')
    .option('--serializable', 'read from one member; the result may be stale')
    .option('--limit <n>', 'return at most n keys', integerParser(1, 1_000_000_000))
    .option('--rev <revision>', 'read the store as it was at this revision', integerParser(1, Number.MAX_SAFE_INTEGER))
    .option('--keys-only', 'print only the keys')
    .option('--count-only', 'print only the number of keys')
    .option('--print-value-only', 'print only the values')
    .action((key: string, end: string | undefined, options: ClusterFlags & KvOptions) =>
      get(locateCluster(options), key, end, options, terminal),
    );
  withExitCodes(kvCommand(program, 'put <key> <value>'), WRITE_EXIT_CODES)
    .description('write a key')
    .option('--lease <id>', 'delete the key when this lease ends', parseLeaseId)
    .action((key: string, value: string, options: ClusterFlags & KvOptions & { lease?: bigint }) =>
      put(locateCluster(options), key, value, options, terminal),
    );
  withExitCodes(kvCommand(program, 'del <key> [end]'), WRITE_EXIT_CODES)
    .description('delete a key or a range of keys, and print the number of deleted keys')
    .option('--prefix', 'delete all keys with this prefix')
    .action((key: string, end: string | undefined, options: ClusterFlags & KvOptions) =>
      del(locateCluster(options), key, end, options, terminal),
    );
  withExitCodes(kvCommand(program, 'txn'), WRITE_EXIT_CODES)
    .description('run the --then operations atomically if every --if holds; otherwise the --else operations')
    .option(
      '--if <compare>',
      'comparison: value|version|create|mod("key") =|!=|<|> "operand"; repeatable',
      collectRepeated,
    )
    .option('--then <operation>', 'operation: put key value, get key, or del key; repeatable', collectRepeated)
    .option('--else <operation>', 'operation to run if a comparison fails; repeatable', collectRepeated)
    .action((options: ClusterFlags & TxnOptions) => txn(locateCluster(options), options, terminal));
  clusterCommand(program, 'watch <key> [end]')
    .description('print each change of a key or a range of keys, until Ctrl-C')
    .option('--prefix', 'watch all keys with this prefix')
    .option('--rev <revision>', 'start with the changes of this revision', integerParser(1, Number.MAX_SAFE_INTEGER))
    .option('--prev-kv', 'also print the previous value')
    .option('--json', 'print each change as a line of JSON')
    .action((key: string, end: string | undefined, options: ClusterFlags & WatchOptions) =>
      withInterruptSignal((signal) => watch(locateCluster(options), key, end, options, terminal, signal)),
    );
  withExitCodes(kvCommand(program, 'compact'), WRITE_EXIT_CODES)
    .description('delete the history before a revision')
    .argument('<revision>', 'oldest revision to keep', integerParser(1, Number.MAX_SAFE_INTEGER))
    .option('--physical', 'wait until the old data is deleted')
    .action((revision: number, options: ClusterFlags & KvOptions & { physical?: boolean }) =>
      compact(locateCluster(options), revision, options, terminal),
    );
}

function kvCommand(parent: Command, nameAndArguments: string): Command {
  return clusterCommand(parent, nameAndArguments).option('--json', 'print JSON').addOption(timeoutOption());
}

function collectRepeated(text: string, previous: readonly string[] | undefined): string[] {
  return [...(previous ?? []), text];
}
