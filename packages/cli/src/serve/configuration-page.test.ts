/**
 * Generates docs/reference/configuration.md from the flags and fields of `polder serve` (run `npm run commands`). Some defaults
 * are private to the server or core package. Each of those packages checks its own defaults in
 * `documented-defaults.test.ts`.
 */
import type { RaftTiming } from '@polder/core/internal';
import { MAX_REQUEST_BYTES, MAX_TXN_OPS } from '@polder/core/kv/internal';
import { formatTable } from '@polder/test-support/markdown';
import { Command, type Option } from 'commander';
import { expect, test } from 'vitest';
import { addMemberFlags } from './program.ts';
import { findUnknownVariables, resolveServeConfig } from './serve-config.ts';
import { SECTIONS, SETTINGS, variableOf } from './settings.ts';

const MIB = 1024 * 1024;

const TIMING: Readonly<Record<keyof RaftTiming, readonly [meaning: string, defaultValue: string]>> = {
  heartbeatUs: ['Interval between the leader’s heartbeats. etcd: `--heartbeat-interval`', '100,000'],
  electionTimeoutUs: [
    'Minimum time without a leader before a member starts an election. etcd: `--election-timeout`',
    '1,000,000',
  ],
  electionSpreadUs: ['Maximum jitter added to the election timeout, to avoid split votes', '`electionTimeoutUs`'],
  proposalTimeoutUs: ['Time after which an unanswered request fails', '5,000,000'],
};

const { options } = addMemberFlags(new Command());
const attributeName = (field: string): string => (field === 'dataDirectory' ? 'data' : field);
const findOption = (field: string) => options.find((option) => option.attributeName() === attributeName(field));
const DEFAULT_SUFFIX = / \(default: (.*)\)$/;
const documentedDefault = (option?: Option): string | undefined => DEFAULT_SUFFIX.exec(option?.description ?? '')?.[1];
const fields = Object.values(SECTIONS).flatMap((section) => Object.keys(section));

function buildRow(field: string, { manual: note = {} }: (typeof SETTINGS)[string]): string[] {
  const option = findOption(field);
  const spellings = option === undefined ? [field] : [option.long, variableOf(option.flags), field];
  const help = (option?.description ?? '').replace(DEFAULT_SUFFIX, '').replace(/--[\w-]+/g, '`$&`');
  const choices = field === 'logLevel' ? `: \`${option?.argChoices?.join('`, `')}\`` : '';
  return [
    spellings.map((form) => `\`${form}\``).join('<br>'),
    (note.meaning ?? help.replace(/^./, (letter) => letter.toUpperCase())) + choices,
    note.default ?? documentedDefault(option) ?? (option?.required === false ? 'off' : 'none'),
    note.sameOnAllMembers ?? 'no',
  ];
}

test('members accept exactly the environment variables that the page lists', () => {
  const toEnvironment = (names: string[]) =>
    Object.fromEntries(names.map((name) => [`POLDER_${name.replaceAll(/[A-Z]/g, '_$&').toUpperCase()}`, '1']));
  const documentedNames = fields.filter(findOption).map(attributeName);
  expect(findUnknownVariables(toEnvironment(documentedNames))).toEqual([]);
  const undocumentedVariables = toEnvironment(fields.filter((field) => !documentedNames.includes(field)));
  expect(findUnknownVariables(undocumentedVariables)).toEqual(Object.keys(undocumentedVariables));
});

test('the defaults stated in the CLI help match the actual defaults', () => {
  const { cluster, logLevel } = resolveServeConfig({ name: 'a', data: 'a', members: 'a=1@a:1/a:2' }, {});
  const actualDefaults = {
    cluster,
    logLevel,
    quotaBytes: SETTINGS['quotaBytes']?.manual?.default?.split(';')[0],
    maxTxnOps: `${MAX_TXN_OPS}`,
    maxRequestBytes: `${MAX_REQUEST_BYTES / MIB} MiB`,
  };
  expect(
    Object.fromEntries(Object.keys(actualDefaults).map((field) => [field, documentedDefault(findOption(field))])),
  ).toEqual(actualDefaults);
});

test('docs/reference/configuration.md is up to date (if not, run: npm run commands)', async () => {
  const headers = ['flag<br>variable<br>field', 'meaning', 'default', 'must match on all members'];
  const sections = Object.entries(SECTIONS).map(([heading, notes]) => {
    const rows = Object.entries(notes).map(([field, note]) => buildRow(field, note));
    return `### ${heading}\n\n${formatTable(headers, rows)}`;
  });
  const timing = Object.entries(TIMING).map(([field, cells]) => [`\`${field}\``, ...cells]);
  const page = `# Configuration

These are the settings of \`polder serve\`. \`npm run commands\` generates this page. A setting can be given in three ways:

1. as a flag: \`--max-txn-ops 256\`
2. as an environment variable: \`POLDER_MAX_TXN_OPS=256\`
3. as a field of the JSON file that \`--config\` or \`POLDER_CONFIG\` names: \`{ "maxTxnOps": 256 }\`

They take precedence in this order. A member reads its settings when it starts. It rejects unknown flags, unknown fields and invalid
values, and a \`POLDER_\` variable that resembles a known one. It warns about other such variables, except those that Kubernetes sets for a service.

## Settings

Sizes are given in bytes. A setting without a flag can only be given in the file. Most flags have the same names as etcd's; [these differ](etcd.md#flags).

\`--members\` has the form \`name=id@peerHost:peerPort/clientHost:clientPort,…\`. The file also takes a list of objects with these fields.

Only the current leader's \`--auto-compaction-retention\` takes effect.

${sections.join('\n\n')}

## Timing

The fields of \`timing\` are in microseconds.

${formatTable(['field', 'meaning', 'default'], timing)}

## Members in several regions

Every write takes at least one round trip between the leader and a majority. Try the defaults first. To try round trips of 300 ms, run \`polder slow MEMBER --one-way --delay-ms 150\` for each member of a local cluster.

A leader that is far from the majority [hands over](../operations/under-stress.md#a-slow-member) to a member that is nearer. To keep it, start it with \`--auto-transfer false\`.

If leaders keep changing although no member fails, set \`heartbeatUs\` to the longest round trip and \`electionTimeoutUs\` to ten times that. Keep
\`proposalTimeoutUs\` above the length of an election, which can take two election timeouts. For 300 ms, give all members this file:

\`\`\`json
{ "timing": { "heartbeatUs": 300000, "electionTimeoutUs": 3000000, "proposalTimeoutUs": 15000000 } }
\`\`\`

The price is a longer pause when the leader stops responding: one to two election timeouts.
`;
  await expect(page).toMatchFileSnapshot('../../../../docs/reference/configuration.md');
});
