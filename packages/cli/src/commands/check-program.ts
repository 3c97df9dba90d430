import { EVENT_ORDERS, FORMATS, listCheckModels } from '@polder/core/checkers/internal';
import { type Command, Option } from 'commander';
import { withExitCodes } from '../command-help.ts';
import type { ExitCode } from '../exit-code.ts';
import { integerParser } from '../integer-flag.ts';
import { runForVerdict } from '../simulate/verdict.ts';
import type { Terminal } from '../terminal.ts';
import { type CheckFileOptions, checkFile, formatVerdictJson } from './check.ts';
import { addInitialValue } from './check-first-value.ts';

export function addCheck(program: Command, terminal: Terminal, setExit: (code: ExitCode) => void): void {
  const command = program
    .command('check')
    .argument('<file>', 'JSON lines, a Jepsen log or EDN; "-" reads standard input')
    .description('check whether a recorded history is linearizable, or its transactions are serializable')
    .addOption(
      new Option(
        '--model <model>',
        'kind of object or isolation level to check (default: derived from the operations)',
      ).choices(listCheckModels()),
    )
    .addOption(
      new Option('--format <format>', 'format of the file (default: derived from its content)').choices(FORMATS),
    )
    .addOption(
      new Option(
        '--order <order>',
        'what gives the order of the events (default: both must lead to one verdict)',
      ).choices(EVENT_ORDERS),
    )
    .option(
      '--first-value <value>',
      'initial value of the objects, as JSON, or KEY=JSON for one key; repeatable. Pass "seen" to infer it from the first responses (default: none)',
      addInitialValue,
    )
    .option(
      '--first-revision <n>',
      'revision of the empty store before the first event, for --model kv (default: 1)',
      integerParser(1, Number.MAX_SAFE_INTEGER),
    )
    .option('--max-states <n>', 'give up checking a key after n states', integerParser(1, Number.MAX_SAFE_INTEGER))
    .option('--json', 'print the complete verdict as JSON')
    .action(async (path: string, { json, ...options }: CheckFileOptions & { json?: boolean }) => {
      const check = (): ExitCode => {
        const { exitCode, verdict, text } = checkFile(path, options);
        terminal.data(json ? formatVerdictJson(verdict) : text);
        return exitCode;
      };
      setExit(await runForVerdict(check));
    });
  withExitCodes(command, { 0: 'no violation', 1: 'violation found', 2: 'undecided, unreadable file, or wrong usage' });
}
