/** `polder read`, `write` and `registers`. Registers are separate from the store that `get` and `put` use. */
import { existsSync, writeFileSync } from 'node:fs';
import { withDefaultCopies } from '@polder/client/internal/default-copies';
import type { RegisterResponse } from '@polder/client/polder';
import { parseDuration } from '@polder/resilience/duration/internal';
import { type Command, InvalidArgumentError, Option } from 'commander';
import { MAX_MEMBERS } from '../cluster/cluster-file.ts';
import { clusterCommand, timeoutOption } from '../cluster/command.ts';
import { type ClusterFlags, type LocatedCluster, locateCluster } from '../cluster/locate.ts';
import { withMemberNames } from '../cluster/member-names.ts';
import { unreachableError } from '../cluster/unreachable.ts';
import { WRITE_EXIT_CODES, withExitCodes } from '../command-help.ts';
import { CommandError, ExitCode } from '../exit-code.ts';
import { readNamedFile } from '../files/text-file.ts';
import { integerParser } from '../integer-flag.ts';
import { polderCommand, shellQuote } from '../shell-command.ts';
import type { Terminal } from '../terminal.ts';
import { callRegisters, skipToFirstResponder } from './call.ts';
import { deleteKey, deletePrefix, type Entries, formatEntries, formatTimeLeft, listPages, type Send } from './keys.ts';
import { fetchRegistersRows, formatRegistersTable, listProblems } from './status.ts';

const LEVELS = ['weak', 'eventual', 'causal', 'strong'];
const MAX_TIMEOUT_MS = 600_000;

interface RegisterOptions extends ClusterFlags {
  readonly member?: string;
  readonly level?: string;
  readonly degradeTo?: string;
  readonly tokenFile?: string;
  readonly tag?: string;
  readonly ttl?: number;
  readonly copies?: number | 'majority';
  readonly siblings?: boolean;
  readonly contextFile?: string;
  readonly timeoutMs: number;
  readonly json?: boolean;
}

export function addRegisterCommands(program: Command, terminal: Terminal): void {
  addReadOrWriteCommand(program, 'read <key>')
    .description('read a key from the leaderless register store')
    .option('--siblings', 'read all concurrent values of a key with siblings enabled, latest first')
    .option('--context-file <file>', 'with --siblings: save the context here, for a write that replaces these values')
    .action(async (key: string, options: RegisterOptions) => {
      const send = await createSender(options);
      const response = await send(options.siblings ? 'siblings' : 'read', { key });
      const { siblings, context } = response;
      if (options.contextFile !== undefined && context !== undefined)
        writeFileSync(options.contextFile, `${context}\n`);
      if (options.json) return terminal.data(JSON.stringify(response));
      for (const sibling of siblings ?? [response]) writeValue(terminal, sibling);
      terminal.progress(describeResponse(response));
      if (siblings !== undefined && siblings.length > 0) return;
      if (siblings === undefined && response.value !== null) return;
      const hint =
        response.isInStore === true
          ? ` The key-value store has that key: ${polderCommand()} get ${shellQuote(key)}`
          : '';
      throw new CommandError(ExitCode.failure, `Register "${key}" not found.${hint}`);
    });
  withExitCodes(addReadOrWriteCommand(program, 'write <key> <value>'), WRITE_EXIT_CODES)
    .description('write a key to the leaderless register store')
    .option('--tag <tag>', 'idempotency key, for retrying a strong write whose outcome is unknown')
    .option('--ttl <duration>', 'let the value expire after this time, such as 30s', parseTtl)
    .option(
      '--copies <n>',
      'wait until this many members, or a "majority", hold the value (default: majority, or 1 with --level)',
      parseCopies,
    )
    .option('--siblings', 'add a concurrent value to a key with siblings enabled')
    .option(
      '--context-file <file>',
      'with --siblings: replace the values that "polder read" saw when it saved this file',
    )
    .action(async (key: string, value: string, flags: RegisterOptions) => {
      const options = withDefaultCopies(flags);
      const { tag, ttl: ttlMs, copies } = options;
      const send = await createSender(options);
      const response = await send('write', { key, value, tag, ttlMs, copies, ...readContext(options) });
      terminal.data(options.json ? JSON.stringify(response) : 'OK');
      if (!options.json) terminal.progress(describeResponse(response));
    });
  addOperatorCommands(program.command('registers').description('inspect, list and delete the registers'), terminal);
}

function addOperatorCommands(registers: Command, terminal: Terminal): void {
  addReadOrWriteCommand(registers, 'list [prefix]')
    .description('list the registers, with the time that each has left')
    .option('--prefix <prefix>', 'list only the keys with this prefix, like the argument')
    .action(async (prefix: string | undefined, options: RegisterOptions & { prefix?: string }) => {
      if (prefix !== undefined && options.prefix !== undefined)
        throw new CommandError(ExitCode.usage, 'Give the prefix once: as the argument, or with --prefix.');
      const entries: Entries[number][] = [];
      for await (const page of listPages(await createSender(options), prefix ?? options.prefix ?? ''))
        entries.push(...page);
      if (options.json) terminal.data(JSON.stringify({ entries }));
      else if (entries.length > 0) terminal.data(formatEntries(entries));
      else terminal.progress('There are no such registers.');
    });
  withExitCodes(addReadOrWriteCommand(registers, 'delete <key>'), WRITE_EXIT_CODES)
    .description('delete a register, and print how many were deleted')
    .option('--prefix', 'delete all registers whose key begins with <key>')
    .option(
      '--copies <n>',
      'wait until this many members, or a "majority", hold each deletion (default: majority, or 1 with --level)',
      parseCopies,
    )
    .action(async (key: string, flags: RegisterOptions & { prefix?: boolean }) => {
      const options = withDefaultCopies(flags);
      const { copies } = options;
      const send = await createSender(options);
      let deleted = 0;
      try {
        if (options.prefix) await deletePrefix(send, key, { copies }, () => deleted++);
        else deleted = Number(await deleteKey(send, key, { copies }));
      } catch (error) {
        if (deleted > 0) terminal.progress(`${deleted} registers were deleted before this failure.`);
        throw error;
      }
      terminal.data(options.json ? JSON.stringify({ deleted }) : String(deleted));
      if (deleted === 0 && !options.prefix && !options.json)
        terminal.progress(`Register "${key}" not found. To delete the keys that begin with it, add --prefix.`);
    });
  clusterCommand(registers, 'status')
    .description('show the state of the registers on each member, and how many writes it is behind')
    .option('--json', 'print JSON')
    .addOption(timeoutOption())
    .action(async (options: ClusterFlags & { json?: boolean }) => {
      const cluster = locateCluster(options);
      const { rows, timeoutReason } = await fetchRegistersRows(cluster);
      terminal.data(options.json ? JSON.stringify({ members: rows }) : formatRegistersTable(rows));
      for (const problem of rows.flatMap(listProblems)) terminal.progress(problem);
      if (rows.every(({ status }) => status === null)) throw await unreachableError(cluster, timeoutReason);
    });
}

function parseTtl(text: string): number {
  const ttlMs = Math.ceil(parseDuration(text));
  if (ttlMs > 0) return ttlMs;
  throw new InvalidArgumentError('Use a duration with a unit, such as 30s or 12h.');
}

function parseCopies(text: string): number | 'majority' {
  return text === 'majority' ? text : integerParser(1, MAX_MEMBERS)(text);
}

function addReadOrWriteCommand(program: Command, nameAndArguments: string): Command {
  return clusterCommand(program, nameAndArguments)
    .addOption(new Option('--level <level>', 'consistency level (default: eventual)').choices(LEVELS))
    .addOption(
      new Option(
        '--degrade-to <level>',
        'level to accept without a majority, for strong requests and --copies',
      ).choices(LEVELS.slice(0, 3)),
    )
    .option('--token-file <file>', 'file that carries a session from one command to the next')
    .option('--timeout-ms <n>', 'time limit in milliseconds', integerParser(1, MAX_TIMEOUT_MS), 5_000)
    .option('--member <name>', 'send the request to this member (default: the first that answers)')
    .option('--endpoint <endpoint>', 'host:port; send the request to this member')
    .option('--json', 'print JSON');
}

function writeValue(terminal: Terminal, { value, valueBase64 }: Pick<RegisterResponse, 'value' | 'valueBase64'>): void {
  if (valueBase64 !== undefined) terminal.bytes(Buffer.from(valueBase64, 'base64'));
  else if (typeof value === 'string') terminal.bytes(Buffer.from(`${value}\n`));
}

/**
 * Returns the causal context for a write with `--siblings`: it identifies the concurrent values that the write
 * replaces. It is empty if nothing was read before.
 */
function readContext({ siblings, contextFile }: RegisterOptions): { context?: string } {
  if (siblings !== true) return {};
  return {
    context: contextFile !== undefined && existsSync(contextFile) ? readNamedFile(contextFile).trim() : '',
  };
}

async function createSender(options: RegisterOptions): Promise<Send> {
  const { level, degradeTo, copies, tokenFile, timeoutMs } = options;
  const cluster = await locateTarget(options);
  return async (operation, request) => {
    const session =
      tokenFile === undefined ? {} : { token: existsSync(tokenFile) ? readNamedFile(tokenFile).trim() : '' };
    // The reads of a deletion have no copies to settle for.
    const fallback = copies === undefined || 'copies' in request ? { degradeTo } : {};
    const response = await callRegisters(cluster, operation, { ...request, level, ...fallback, ...session }, timeoutMs);
    if (tokenFile !== undefined && response.token !== undefined) writeFileSync(tokenFile, `${response.token}\n`);
    return response;
  };
}

/** Locates the cluster. With --member, the result contains only that member. */
async function locateTarget({ member, ...flags }: RegisterOptions): Promise<LocatedCluster> {
  if (member === undefined) return skipToFirstResponder(locateCluster(flags));
  const { local, members, toNames } = await withMemberNames(locateCluster(flags), [member]);
  const targets = members.filter(({ name }) => name === toNames(member));
  if (targets.length > 0) return { local, members: targets };
  const names = members.map(({ name }) => name).join(', ');
  throw new CommandError(ExitCode.usage, `There is no member "${member}". The members are ${names}.`);
}

function describeResponse({ level, reached, stalenessMs, isDegraded, ttlMs, siblings = [] }: RegisterResponse): string {
  const ttls = [ttlMs, ...siblings.map((each) => each.ttlMs)].filter((each) => each !== undefined);
  const expiry = ttls.length === 0 ? '' : ` Expires ${ttls.map(formatTimeLeft).join(', ')}.`;
  const staleness = stalenessMs === null ? 'unknown' : `${stalenessMs} ms`;
  const members = `${reached.length === 1 ? 'member' : 'members'} ${reached.join(', ')}`;
  return `Served at level ${level} by ${members}${isDegraded ? ' (degraded)' : ''}; staleness ${staleness}.${expiry}`;
}
