import type { Command } from 'commander';
import { withExitCodes } from '../../command-help.ts';
import type { ExitCode } from '../../exit-code.ts';
import type { Terminal } from '../../terminal.ts';
import { type CompareFlags, compare } from './compare.ts';

export function addCompare(program: Command, output: Terminal, setExitCode: (code: ExitCode) => void): void {
  const command = program
    .command('compare')
    .description('compare Raft, Multi-Paxos, PBFT and the registers in the simulator')
    .option('--with <file>', 'add your own protocol: a module that exports an adapter named `contestant`')
    .option('--svg <file>', 'save a chart of messages per write, by cluster size')
    .option('--markdown', 'print a Markdown table')
    .option('--json', 'print JSON')
    .action(async (flags: CompareFlags) => {
      // No signal handler: the user's protocol runs on this thread, so a busy loop in it would block the handler.
      setExitCode(await compare(flags, output));
    });
  withExitCodes(command, { 0: 'done', 2: 'wrong usage' });
}
