/**
 * The name, heading and summary of every command. The build stores them beside the bundle, so that the general help and
 * the suggestions for a mistyped command need not load any command.
 */
import { readFileSync, writeFileSync } from 'node:fs';
import type { Command } from 'commander';
import type { CommandGroup } from './cluster-groups.ts';

interface IndexedCommand {
  readonly name: string;
  readonly aliases: readonly string[];
  readonly heading: string;
  readonly summary: string;
  readonly isHidden: boolean;
}

const INDEX_URL = new URL('command-index.json', import.meta.url);

/** `program` must have all commands. */
export function writeCommandIndex(program: Command): void {
  const help = program.createHelp();
  const visibleCommands = help.visibleCommands(program);
  const index = program.commands.map(
    (command): IndexedCommand => ({
      name: command.name(),
      aliases: command.aliases(),
      heading: command.helpGroup(),
      summary: help.subcommandDescription(command),
      isHidden: !visibleCommands.includes(command),
    }),
  );
  writeFileSync(INDEX_URL, JSON.stringify(index));
}

/** Returns groups whose commands can be listed, but not run. */
export function readCommandIndex(): CommandGroup[] {
  const index = JSON.parse(readFileSync(INDEX_URL, 'utf8')) as readonly IndexedCommand[];
  return index.map(({ name, aliases, heading, summary, isHidden }) => ({
    heading,
    commands: [name, ...aliases],
    load: async () => (program) => void program.command(name, { hidden: isHidden }).aliases(aliases).summary(summary),
  }));
}
