/** Checks that docs/reference/commands.md is up to date. `npm run commands` regenerates the page from the CLI help. */
import { Command, Help, type Option } from 'commander';
import { expect, test } from 'vitest';
import { CONNECTION_FLAGS_HEADING, HELP_LAYOUT } from './command-help.ts';
import { EXIT_CODE_HELP } from './exit-code.ts';
import { buildProgram } from './program.ts';
import { addMemberFlags } from './serve/program.ts';

const PAGE = '../../../docs/reference/commands.md';
const WIDTH_COLUMNS = 110;
/** A flag with identical text in at least this many commands is documented only once. */
const COMMON_FLAG_MIN_COMMANDS = 3;
/** Exit codes that the page documents once, at the end. They are omitted from each command's section. */
const USUAL_EXIT_CODES = [
  '0  done',
  '0  stopped as requested',
  '0  done, or stopped as requested',
  '0  no violation',
  '1  failed',
  '1  violation found',
  '2  wrong usage',
  '2  outcome unknown, or wrong usage',
  '3  no cluster found, or no member answers',
];

const terminal = { data() {}, bytes() {}, progress() {}, style: (_: unknown, text: string) => text };
const program = await buildProgram(undefined, terminal, () => {});

function withSubcommands(command: Command): Command[] {
  return [command, ...command.commands.flatMap(withSubcommands)];
}

function fullName(command: Command): string {
  return command.parent === null ? command.name() : `${fullName(command.parent)} ${command.name()}`;
}

/** Whether the command only groups subcommands and has no action of its own. */
function isGroup(command: Command): boolean {
  return command.commands.length > 0 && command.options.length === 0;
}

const optionKey = ({ flags, description, argChoices }: Option): string => `${flags} ${description} ${argChoices}`;
const allOptions = withSubcommands(program).flatMap(({ options }) => options);
/** The flags that configure a member. docs/reference/configuration.md describes them. */
const settings = addMemberFlags(new Command()).options.map(optionKey);
const isConnectionFlag = ({ helpGroupHeading }: Option): boolean => helpGroupHeading === CONNECTION_FLAGS_HEADING;
const isSetting = (option: Option): boolean => settings.includes(optionKey(option));
const isCommon = (option: Option): boolean =>
  !isConnectionFlag(option) &&
  allOptions.filter((other) => !isConnectionFlag(other) && optionKey(other) === optionKey(option)).length >=
    COMMON_FLAG_MIN_COMMANDS;
const startsMember = ({ options }: Command): boolean => options.filter(isSetting).length === settings.length;

/** Returns a command's usage line. The line lists the shared flags, which are described at the end of the page. */
function formatUsage(command: Command): string {
  const common = command.options
    .filter(isCommon)
    .map(({ long, required, defaultValue }) => (required ? `[${long}=${defaultValue ?? '…'}]` : `[${long}]`));
  return [
    fullName(command),
    command.usage().replace(/\[options\] ?/, ''),
    ...common,
    command.options.some(isConnectionFlag) ? '[CONNECTION]' : '',
    startsMember(command) ? '[SETTINGS]' : '',
  ]
    .filter((part) => part !== '')
    .join(' ');
}

/**
 * Returns a command's help without the shared flags and exit codes. `commandByExitCodes` records which command first
 * printed each list of exit codes, so that later commands can refer to that command.
 */
function formatHelp(command: Command, commandByExitCodes: Map<string, string>): string {
  const chunks: string[] = [];
  const isCommandSpecific = (option: Option) =>
    !(option.hidden || isConnectionFlag(option) || isCommon(option) || (startsMember(command) && isSetting(option)));
  command.configureOutput({ writeOut: (text) => void chunks.push(text) });
  command.configureHelp({
    ...HELP_LAYOUT,
    helpWidth: WIDTH_COLUMNS,
    commandUsage: formatUsage,
    commandDescription: () => '',
    visibleOptions: ({ options }) => options.filter(isCommandSpecific),
    visibleCommands: () => [],
  });
  command.outputHelp();
  const [text = '', allExitCodes = ''] = chunks.join('').trim().split('\n\nExit codes:');
  const ownText = text.replace(/^Usage: |^(Options|Arguments):\n/gm, '');
  const codes = allExitCodes.replace(/\n {2}(.*)/g, (line, code: string) =>
    USUAL_EXIT_CODES.includes(code) ? '' : line,
  );
  if (codes === '') return ownText;
  const firstCommand = codes.split(/\s+/).length > 10 ? commandByExitCodes.get(codes) : undefined;
  if (firstCommand === undefined) commandByExitCodes.set(codes, fullName(command));
  return `${ownText}\n\nExit codes:${firstCommand === undefined ? codes : ` see ${firstCommand}`}`;
}

function formatOptions(options: readonly Option[]): string {
  const help = Object.assign(new Help(), HELP_LAYOUT, { helpWidth: WIDTH_COLUMNS });
  const unique = [...new Map(options.map((option) => [optionKey(option), option])).values()];
  const width = Math.max(...unique.map(({ flags }) => flags.length));
  // The usage lines have the defaults, which differ between commands.
  const describe = ({ description, argChoices }: Option): string =>
    argChoices === undefined ? description : `${description}: ${argChoices.join(', ')}`;
  return codeBlock(unique.map((option) => help.formatItem(option.flags, width, describe(option), help)).join('\n'));
}

function codeBlock(text: string): string {
  return `\`\`\`\n${text}\n\`\`\`\n`;
}

/**
 * Formats a description as a Markdown sentence. Arguments and flags go in backticks, because GitHub would treat
 * `<file>` as an HTML tag and drop it.
 */
function formatSentence(text: string): string {
  const markdown = text.replace(/<[\w-]+>|\[\w+\]|--[\w-]+/g, '`$&`');
  return `${markdown.charAt(0).toUpperCase()}${markdown.slice(1)}${text.endsWith('?') ? '' : '.'}`;
}

function anchor(heading: string): string {
  return `#${heading.toLowerCase().replaceAll(' ', '-')}`;
}

function formatSection(command: Command, commandByExitCodes: Map<string, string>): string {
  const note = startsMember(command) ? ' `SETTINGS` are the [settings of a member](configuration.md).' : '';
  const help = formatHelp(command, commandByExitCodes);
  const helpBlock = help.includes('\n') ? codeBlock(help) : `\`${help}\`\n`;
  return `### ${fullName(command)}\n\n${formatSentence(command.description())}${note}\n\n${helpBlock}`;
}

function renderCommandsPage(): string {
  const groupHeading = (command: Command) => command.helpGroup().replace(':', '');
  const groups = [...new Set(program.commands.map(groupHeading))].map((heading) => ({
    heading,
    commands: program.commands.filter((command) => groupHeading(command) === heading),
  }));
  const listDocumented = (command: Command) => withSubcommands(command).filter((each) => !isGroup(each));
  const tableOfContents = groups.map(({ heading, commands }) => {
    const links = commands.map(
      (command) => `[${command.name()}](${anchor(fullName(listDocumented(command)[0] ?? command))})`,
    );
    return `- [${heading}](${anchor(heading)}): ${links.join(', ')}`;
  });
  const commandByExitCodes = new Map<string, string>();
  return [
    '# Commands\n',
    '`npm run commands` generates this page from the output of `polder COMMAND --help`.',
    'In a source checkout, use `npx polder`. Results go to stdout, and progress and errors to stderr.\n',
    ...tableOfContents,
    '\nEach command’s usage line lists its [common flags](#common-flags), with their defaults. `CONNECTION` stands for the',
    '[connection flags](#connection-flags). A command lists only the exit codes that differ from the [usual ones](#exit-codes-and-environment).\n',
    ...groups.flatMap(({ heading, commands }) => [
      `## ${heading}\n`,
      ...commands.flatMap(listDocumented).map((command) => formatSection(command, commandByExitCodes)),
    ]),
    `## Common flags\n\n${formatOptions(allOptions.filter(isCommon))}`,
    `## Connection flags\n\n${formatOptions(allOptions.filter(isConnectionFlag))}`,
    `## Exit codes and environment\n\n${codeBlock(EXIT_CODE_HELP.slice(EXIT_CODE_HELP.indexOf('Exit codes:')))}`,
  ].join('\n');
}

test('docs/reference/commands.md matches the CLI help (if not, run: npm run commands)', async () => {
  await expect(renderCommandsPage()).toMatchFileSnapshot(PAGE);
});
