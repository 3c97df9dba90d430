import { type Command, InvalidArgumentError } from 'commander';
import { withExitCodes } from '../command-help.ts';
import type { ExitCode } from '../exit-code.ts';
import type { Terminal } from '../terminal.ts';
import { type DiagramOptions, traceDiagram } from './diagram.ts';
import { type QueryOptions, type Relation, traceChain, traceRelation } from './queries.ts';
import { summarizeTraces } from './summary.ts';
import { describeIgnoredFiles, JOIN_ADVICE, type TraceOptions } from './trace-file.ts';

const MAX_EVENT_LIMIT = 50_000;

export function addTrace(program: Command, terminal: Terminal, setExitCode: (code: ExitCode) => void): void {
  const trace = program
    .command('trace')
    .description('find causes and effects in event logs with vector clocks (ShiViz or JSON)')
    .hook('preAction', (_, { args: [path = ''] }) => {
      const warning = describeIgnoredFiles(path);
      if (warning !== null) terminal.progress(warning);
    });
  const summary = addFileCommand(trace, 'summary <file>')
    .description('count processes, messages and races, and check the clocks')
    .option('--json', 'print JSON')
    .action((path: string, options: TraceOptions & { json?: boolean }) => {
      const { text, exitCode } = summarizeTraces(path, options, options.json === true);
      terminal.data(text);
      setExitCode(exitCode);
    });
  withExitCodes(summary, { 0: 'the clocks are valid', 1: 'a clock is malformed' });
  const descriptions: Record<Relation, string> = {
    past: 'list the events that could have caused an event, such as orders:3',
    future: 'list the events that an event could have caused',
    concurrent: 'list the events that are neither a cause nor an effect of an event',
  };
  for (const relation of ['past', 'future', 'concurrent'] as const) {
    addFileCommand(trace, `${relation} <file> <event>`)
      .description(descriptions[relation])
      .option('--limit <n>', 'list at most n events; 0 prints only the count', createLimitParser(0), 50)
      .option('--json', 'print JSON')
      .action((path: string, event: string, options: QueryOptions) => {
        terminal.data(traceRelation(path, event, relation, options));
      });
  }
  const chain = addFileCommand(trace, 'chain <file> <from> <to>')
    .description('print the shortest chain of events from one event to another')
    .option('--json', 'print JSON')
    .action((path: string, from: string, to: string, options: TraceOptions & { json?: boolean }) => {
      terminal.data(traceChain(path, from, to, options));
    });
  withExitCodes(chain, { 1: 'there is no chain' });
  addFileCommand(trace, 'diagram <file>')
    .description('draw a space-time diagram: an SVG file beside <file>, or text if the output is a pipe')
    .option('--text', 'print text, even in a terminal')
    .option('--output <path>', 'write SVG to this file')
    .option('--limit <n>', 'draw at most n events', createLimitParser(1), 500)
    .action((path: string, options: DiagramOptions) => {
      traceDiagram(path, options, terminal, process.stdout.isTTY === true);
    });
}

function addFileCommand(parent: Command, nameAndArguments: string): Command {
  const command = parent
    .command(nameAndArguments)
    .showHelpAfterError(`To read several logs, give their directory, or ${JOIN_ADVICE}`)
    .option('--trace <label>', 'trace to read, by label or number, if the file has several')
    .option(
      '--parser <regexp>',
      "regexp with named groups <host>, <clock> and <event> (default: the file's first line, or ShiViz's default pattern)",
    )
    .option(
      '--delimiter <regexp>',
      "regexp that separates traces, with a named group <trace> (default: the file's second line)",
    );
  return withExitCodes(command, { 0: 'done', 1: 'failed', 2: 'unreadable file, or wrong usage' });
}

function createLimitParser(minimum: number): (text: string) => number {
  return (text) => {
    const value = /^\d{1,7}$/.test(text) ? Number(text) : Number.NaN;
    if (value >= minimum && value <= MAX_EVENT_LIMIT) return value;
    throw new InvalidArgumentError(`It must be an integer from ${minimum} to ${MAX_EVENT_LIMIT}.`);
  };
}
