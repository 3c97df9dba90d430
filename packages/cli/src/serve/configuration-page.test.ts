/**
 * Generates docs/CONFIGURATION.md from the flags and fields of `polder serve` (run `npm run commands`). Some defaults
 * are private to the server or core package. Each of those packages checks its own defaults in
 * `documented-defaults.test.ts`.
 */
import type { RaftTiming } from '@polder/core';
import { MAX_REQUEST_BYTES, MAX_TXN_OPS } from '@polder/core/kv';
import { formatTable } from '@polder/test-support/markdown';
import { Command, type Option } from 'commander';
import { expect, test } from 'vitest';
import { FLAGS } from '../../../../test/etcd/notes.ts';
import { addMemberFlags } from './program.ts';
import { findUnknownVariables, resolveServeConfig } from './serve-config.ts';
import { CONFIG_FIELDS } from './settings.ts';
import { envVariableName } from './tls-config.ts';

const MIB = 1024 * 1024;

/** What the page says about a setting, in addition to its help text. */
interface Note {
  /** Whether all members need the same value, as shown in the table. Default: "no". */
  readonly sameOnAllMembers?: string;
  /** Overrides the default value that the help text states. */
  readonly default?: string;
  /** Replaces the help text. */
  readonly meaning?: string;
}

/** Every field of the configuration file, grouped by heading. */
const SECTIONS: Readonly<Record<string, Readonly<Record<string, Note>>>> = {
  'Member and cluster': {
    name: { default: 'required' },
    dataDirectory: { default: 'required', meaning: '[Data directory](OPERATIONS.md#data-directory)' },
    members: {
      default: 'required',
      sameOnAllMembers: 'at the first start',
      meaning: 'All members with their addresses',
    },
    cluster: { sameOnAllMembers: 'yes', meaning: 'Name of the cluster' },
    join: { meaning: 'Wait to be [added to a running cluster](MEMBERSHIP.md)' },
    autoReplace: {
      sameOnAllMembers: 'recommended',
      meaning:
        '[Rejoin as a new member](MEMBERSHIP.md#a-damaged-log-or-a-lost-directory) whenever the log is damaged or the directory is lost',
    },
    replace: { meaning: 'Rejoin as a new member once, after data loss. Never bootstraps a cluster' },
    consensus: { sameOnAllMembers: 'yes', meaning: '`raft`, `paxos` or [`pbft`](PBFT.md). It cannot change later' },
    signingKeyFile: {},
    publicKeysFile: { sameOnAllMembers: 'yes' },
    timing: {
      sameOnAllMembers: 'recommended',
      default: '[see below](#timing)',
      meaning: 'Election and request timeouts',
    },
    leaseReads: {
      sameOnAllMembers: 'yes',
      default: 'off',
      meaning:
        'The leader answers reads without asking a majority. This relies on clocks, and a crashed leader is replaced only after an election timeout',
    },
    registers: { sameOnAllMembers: 'yes', meaning: '[Register](REGISTERS.md) options: `buckets`, `initial`' },
  },
  Data: {
    storage: { meaning: '`lmdb` keeps the data on disk. `memory` keeps it in memory, with log and snapshots on disk' },
    quotaBytes: { default: '2 GiB; 32 MiB with PBFT' },
    autoCompactionRetention: { sameOnAllMembers: 'recommended' },
    autoCompactionMode: {
      sameOnAllMembers: 'recommended',
      meaning: '`periodic`: the retention is a duration. `revision`: it is a number of revisions',
    },
  },
  Addresses: {
    listenClientUrls: {
      meaning: 'Client bind address, if not [the advertised one](DEPLOY.md#addresses)',
      default: 'from `--members`',
    },
    listenPeerUrls: {
      meaning: 'Where to listen for members, such as `http://0.0.0.0:2380`',
      default: 'from `--members`',
    },
    listenMetricsUrls: { meaning: 'Additional addresses for health and metrics, always without TLS' },
    cors: { meaning: 'Origins of [web pages](SECURITY.md#web-pages) that may use the store; `*` allows all' },
    hostWhitelist: {
      meaning:
        'Allowed `Host` names in HTTP requests to a member without TLS. gRPC and `--listen-metrics-urls` ignore it',
    },
  },
  Clients: {
    maxTxnOps: {},
    maxRequestBytes: { meaning: 'Maximum size of a request, at most 2.5 MiB. `etcdctl` itself sends at most 2 MiB' },
    maxConnections: {},
    maxConcurrentStreams: {},
    maxWatches: {},
    watchProgressNotifyInterval: {},
    authToken: { sameOnAllMembers: 'yes', meaning: 'Login tokens: `simple`, or [`jwt,…`](SECURITY.md#signed-tokens)' },
    authTokenTtl: { meaning: 'Idle timeout of simple tokens: seconds, or a duration' },
  },
  TLS: {
    certFile: {},
    keyFile: {},
    trustedCaFile: {},
    clientCertAuth: {},
    clientCrlFile: {},
    clientCertAllowedHostname: {},
    peerCertFile: { sameOnAllMembers: 'no, but set it on all or none' },
    peerKeyFile: {},
    peerTrustedCaFile: {},
    peerClientCertAuth: { meaning: 'No effect: members always require certificates from each other' },
    peerCrlFile: {},
    peerCertAllowedCn: {},
    peerCertAllowedHostname: {},
    cipherSuites: {
      default: 'Node’s',
      meaning: 'Cipher suites for TLS 1.2, named as in etcd. TLS 1.3 suites are always allowed',
    },
  },
  'Logs and tests': {
    logLevel: { meaning: 'Lowest level to log' },
    slowRequestMs: {},
    eventLog: { meaning: 'File for [events with vector clocks](CAUSALITY.md)' },
    eventLogBytes: { default: '64 MiB', meaning: 'Maximum size of the event log; logging stops at this limit' },
    breakable: { meaning: 'Let clients inject faults. Never use it in production' },
  },
};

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

/** Returns etcd's equivalent flags, according to test/etcd/notes.ts. */
function etcdEquivalent(field: string, flag = field): string {
  const differingFlags = FLAGS.filter(
    ([, verdict, note]) => verdict === 'different' && note?.match(`^Use \\[?\`${flag}\``),
  );
  if (differingFlags.length > 0)
    return differingFlags.flatMap(([names]) => names.split(' ').map((name) => `\`--${name}\``)).join('<br>');
  const isShared = FLAGS.some(
    ([names, verdict]) => verdict !== 'only Polder' && names.split(' ').includes(flag.slice(2)),
  );
  return isShared ? 'same name' : 'none';
}

function buildRow(field: string, note: Note): string[] {
  const option = findOption(field);
  const spellings =
    option === undefined ? [field] : [option.long, `POLDER_${envVariableName(attributeName(field))}`, field];
  const help = (option?.description ?? '').replace(DEFAULT_SUFFIX, '').replace(/--[\w-]+/g, '`$&`');
  const choices = field === 'logLevel' ? `: \`${option?.argChoices?.join('`, `')}\`` : '';
  return [
    spellings.map((form) => `\`${form}\``).join('<br>'),
    (note.meaning ?? help.replace(/^./, (letter) => letter.toUpperCase())) + choices,
    note.default ?? documentedDefault(option) ?? (option?.required === false ? 'off' : 'none'),
    note.sameOnAllMembers ?? 'no',
    etcdEquivalent(field, option?.long),
  ];
}

test('every configuration field and every flag has exactly one row', () => {
  expect(fields.toSorted()).toEqual(CONFIG_FIELDS.toSorted());
  const optionsWithoutRow = options.filter((option) => !fields.some((field) => findOption(field) === option));
  expect(optionsWithoutRow.map(({ long }) => long)).toEqual([
    '--config',
    '--experimental-watch-progress-notify-interval',
  ]);
});

test('members accept exactly the environment variables that the page lists', () => {
  const toEnvironment = (names: string[]) =>
    Object.fromEntries(names.map((name) => [`POLDER_${envVariableName(name)}`, '1']));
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
    quotaBytes: SECTIONS['Data']?.['quotaBytes']?.default?.split(';')[0],
    maxTxnOps: `${MAX_TXN_OPS}`,
    maxRequestBytes: `${MAX_REQUEST_BYTES / MIB} MiB`,
  };
  expect(
    Object.fromEntries(Object.keys(actualDefaults).map((field) => [field, documentedDefault(findOption(field))])),
  ).toEqual(actualDefaults);
});

test('docs/CONFIGURATION.md is up to date (if not, run: npm run commands)', async () => {
  const headers = ['flag<br>variable<br>field', 'meaning', 'default', 'must match on all members', 'in etcd'];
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
values, and warns about unknown variables that begin with \`POLDER_\`, except those that Kubernetes sets for a service.

## Settings

Sizes are given in bytes. A setting without a flag can only be given in the file.

\`--members\` has the form \`name=id@peerHost:peerPort/clientHost:clientPort,…\`. The file also takes a list of objects with these fields.

Set \`--auto-compaction-retention\`: a store that nobody compacts reaches its quota. Only the current leader's value takes effect.

${sections.join('\n\n')}

## Timing

The fields of \`timing\` are in microseconds.

${formatTable(['field', 'meaning', 'default'], timing)}

## Members in several regions

Every write takes at least one round trip between the leader and a majority. Try the defaults first. With round trips of 300 ms there were no spurious elections, and failover took 2 s (three members, each with \`polder slow MEMBER --one-way --delay-ms 150\`).

If leaders change although no member fails, set \`heartbeatUs\` to the longest round trip and \`electionTimeoutUs\` to ten times that. Keep
\`proposalTimeoutUs\` above the length of an election, which can take two election timeouts. For 300 ms, give all members this file:

\`\`\`json
{ "timing": { "heartbeatUs": 300000, "electionTimeoutUs": 3000000, "proposalTimeoutUs": 15000000 } }
\`\`\`

The price is a longer pause when the leader stops responding: 6 s in the same test.
`;
  await expect(page).toMatchFileSnapshot('../../../../docs/CONFIGURATION.md');
});
