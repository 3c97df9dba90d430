/** docs/COMMANDS.md is generated from the help texts: `npm run commands` writes it, and this test fails while it is stale. */
import { Command, Help, type Option } from 'commander';
import { expect, test } from 'vitest';
import { CONNECTION_FLAGS, HELP_LAYOUT } from './command-help.ts';
import { EXIT_CODE_HELP } from './exit-code.ts';
import { buildProgram } from './program.ts';
import { addMemberFlags } from './serve/program.ts';

const PAGE = '../../../docs/COMMANDS.md';
const WIDTH_COLUMNS = 110;
/** A flag that has the same text in this many commands is explained only once. */
const COMMON_FROM = 4;
/** Lines of a command's help that add nothing to the general list of exit codes. */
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

const DAILY = `| to | run |
|---|---|
| [start a cluster](#polder-up) on this machine | \`polder up --members 3\` |
| [see who leads](#polder-status), and who is healthy | \`polder status\` |
| [write](#polder-put) a key | \`polder put app/colour blue\` |
| [read](#polder-get) keys | \`polder get app/ --prefix\` |
| [watch](#polder-watch) keys | \`polder watch app/ --prefix\` |
| [delete](#polder-del) a key | \`polder del app/colour\` |
| [run a command under a lock](#polder-lock) | \`polder lock deploy -- ./deploy.sh\` |
| [look at job queues](#polder-queues) | \`polder queues\` |
| [make a backup](#polder-snapshot-save) | \`polder snapshot save backup.polder\` |
| [check a backup](#polder-snapshot-status) | \`polder snapshot status backup.polder\` |
| [list the members](#polder-member-list) | \`polder member list\` |
| [change the leader](#polder-transfer) | \`polder transfer\` |
| [replace a member](#polder-member-replace) | \`polder member replace m2\` |
`;

const terminal = { data() {}, bytes() {}, progress() {}, style: (_: unknown, text: string) => text };
const program = await buildProgram(undefined, terminal, () => {});

function family(command: Command): Command[] {
  return [command, ...command.commands.flatMap(family)];
}

function nameOf(command: Command): string {
  return command.parent === null ? command.name() : `${nameOf(command.parent)} ${command.name()}`;
}

/** Whether it only has subcommands, and does nothing by itself. */
function isGroup(command: Command): boolean {
  return command.commands.length > 0 && command.options.length === 0;
}

const keyOf = ({ flags, description }: Option): string => `${flags} ${description}`;
const allOptions = family(program).flatMap(({ options }) => options);
const settings = addMemberFlags(new Command()).options.map(keyOf);
const connects = ({ helpGroupHeading }: Option): boolean => helpGroupHeading === CONNECTION_FLAGS;
const isSetting = (option: Option): boolean => settings.includes(keyOf(option));
const isCommon = (option: Option): boolean =>
  !connects(option) &&
  allOptions.filter((other) => !connects(other) && keyOf(other) === keyOf(option)).length >= COMMON_FROM;
const startsMember = ({ options }: Command): boolean => options.filter(isSetting).length === settings.length;

/** Returns the first line of a command's help. It names the flags that the page explains elsewhere. */
function usageOf(command: Command): string {
  const common = command.options
    .filter(isCommon)
    .map(({ long, required, defaultValue }) => (required ? `[${long}=${defaultValue ?? '…'}]` : `[${long}]`));
  return [
    nameOf(command),
    command.usage().replace(/\[options\] ?/, ''),
    ...common,
    command.options.some(connects) ? '[CONNECTION]' : '',
    startsMember(command) ? '[SETTINGS]' : '',
  ]
    .filter((part) => part !== '')
    .join(' ');
}

/** Returns the help of a command, without what it has in common with others. `seen`: who had each list of exit codes first. */
function helpOf(command: Command, seen: Map<string, string>): string {
  const printed: string[] = [];
  const isOwn = (option: Option) =>
    !(option.hidden || connects(option) || isCommon(option) || (startsMember(command) && isSetting(option)));
  command.configureOutput({ writeOut: (text) => void printed.push(text) });
  command.configureHelp({
    ...HELP_LAYOUT,
    helpWidth: WIDTH_COLUMNS,
    commandUsage: usageOf,
    commandDescription: () => '',
    visibleOptions: ({ options }) => options.filter(isOwn),
    visibleCommands: () => [],
  });
  command.outputHelp();
  const [text = '', all = ''] = printed.join('').trim().split('\n\nExit codes:');
  const own = text.replace(/^Usage: |^(Options|Arguments):\n/gm, '');
  const codes = all.replace(/\n {2}(.*)/g, (line, code: string) => (USUAL_EXIT_CODES.includes(code) ? '' : line));
  if (codes === '') return own;
  const first = codes.split(/\s+/).length > 10 ? seen.get(codes) : undefined;
  if (first === undefined) seen.set(codes, nameOf(command));
  return `${own}\n\nExit codes:${first === undefined ? codes : ` as for ${first}`}`;
}

function listOf(options: readonly Option[]): string {
  const help = Object.assign(new Help(), HELP_LAYOUT, { helpWidth: WIDTH_COLUMNS });
  const unique = [...new Map(options.map((option) => [keyOf(option), option])).values()];
  const width = Math.max(...unique.map(({ flags }) => flags.length));
  return block(unique.map(({ flags, description }) => help.formatItem(flags, width, description, help)).join('\n'));
}

function block(text: string): string {
  return `\`\`\`\n${text}\n\`\`\`\n`;
}

/** Writes arguments and flags as code: GitHub would take `<file>` for an HTML tag and drop it. */
function sentence(text: string): string {
  const shown = text.replace(/<[\w-]+>|\[\w+\]|--[\w-]+/g, '`$&`');
  return `${shown.charAt(0).toUpperCase()}${shown.slice(1)}${text.endsWith('?') ? '' : '.'}`;
}

function anchor(heading: string): string {
  return `#${heading.toLowerCase().replaceAll(' ', '-')}`;
}

function sectionOf(command: Command, seen: Map<string, string>): string {
  const note = startsMember(command) ? ' `SETTINGS` are the [settings of a member](CONFIGURATION.md).' : '';
  const help = helpOf(command, seen);
  const shown = help.includes('\n') ? block(help) : `\`${help}\`\n`;
  return `### ${nameOf(command)}\n\n${sentence(command.description())}${note}\n\n${shown}`;
}

function commandsPage(): string {
  const headingOf = (command: Command) => command.helpGroup().replace(':', '');
  const groups = [...new Set(program.commands.map(headingOf))].map((heading) => ({
    heading,
    commands: program.commands.filter((command) => headingOf(command) === heading),
  }));
  const shown = (command: Command) => family(command).filter((each) => !isGroup(each));
  const contents = groups.map(({ heading, commands }) => {
    const links = commands.map((command) => `[${command.name()}](${anchor(nameOf(shown(command)[0] ?? command))})`);
    return `- [${heading}](${anchor(heading)}): ${links.join(', ')}`;
  });
  const seen = new Map<string, string>();
  return [
    '# Commands\n',
    '`npm run commands` generates this page from the help texts, which `polder COMMAND --help` prints.',
    'In a clone, write `npx polder`. Results go to stdout, and progress and errors to stderr.\n',
    `## Daily commands\n\n${DAILY}`,
    '## All commands\n',
    ...contents,
    '\nThe first line of a command names its [common flags](#common-flags), with their defaults. `CONNECTION` stands for the',
    '[connection flags](#connection-flags). A command lists only the exit codes that differ from the [usual ones](#exit-codes-and-environment).\n',
    ...groups.flatMap(({ heading, commands }) => [
      `## ${heading}\n`,
      ...commands.flatMap(shown).map((command) => sectionOf(command, seen)),
    ]),
    `## Common flags\n\n${listOf(allOptions.filter(isCommon))}`,
    `## Connection flags\n\n${listOf(allOptions.filter(connects))}`,
    `## Exit codes and environment\n\n${block(EXIT_CODE_HELP.slice(EXIT_CODE_HELP.indexOf('Exit codes:')))}`,
  ].join('\n');
}

test('docs/COMMANDS.md has the current help texts (if not, run: npm run commands)', async () => {
  await expect(commandsPage()).toMatchFileSnapshot(PAGE);
});
