import { PROTOCOLS } from '@polder/core';
import { type Command, Option } from 'commander';
import { withExitCodes } from '../command-help.ts';
import { integerParser } from '../integer-flag.ts';
import type { Terminal } from '../terminal.ts';
import { serve } from './serve.ts';
import { resolveServeConfig, type ServeFlags } from './serve-config.ts';
import { CONFIG_FIELDS, LOG_LEVELS } from './settings.ts';

export function addServeCommand(program: Command, terminal: Terminal): void {
  const command = program.command('serve').description('run one member of a cluster');
  addMemberFlags(command)
    .option('--stop-with-stdin', 'stop when standard input ends', false)
    .action(async (options: ServeFlags & { stopWithStdin: boolean }) => {
      await serve(
        resolveServeConfig(options, process.env, (text) => terminal.progress(text)),
        options.stopWithStdin,
      );
    })
    .addHelpText(
      'after',
      '\nEach flag can also be set in the environment, such as POLDER_CLUSTER for --cluster, or in the --config file.\n' +
        'Flags take precedence over the environment, and the environment over the file.',
    );
  withExitCodes(command, {
    0: 'stopped as requested',
    1: 'failed',
    2: 'wrong usage',
    4: 'stopped because the member was removed from its cluster',
  });
}

/** etcd's name for `--watch-progress-notify-interval` before 3.6. */
const LEGACY_PROGRESS_FLAG = new Option('--experimental-watch-progress-notify-interval <duration>').hideHelp();

/** Adds the flags that configure a member, for "serve" and for other commands that start one. */
export function addMemberFlags(command: Command): Command {
  return addTlsFlags(addClientFlags(addStoreFlags(command)));
}

function addStoreFlags(command: Command): Command {
  return command
    .option('--config <file>', `JSON file with any of these fields: ${CONFIG_FIELDS.join(', ')}`)
    .option('--name <name>', 'name of this member')
    .option('--cluster <name>', 'name of the cluster, the same on every member (default: polder)')
    .option('--members <list>', 'all members: name=id@peerHost:peerPort/clientHost:clientPort,...')
    .option('--join', 'wait to be added to a running cluster; --members needs only this member, with its new ID')
    .option('--auto-replace', 'rejoin as a new member whenever the log is damaged or the data directory is lost')
    .option('--replace', 'after data loss, rejoin once as a new member; never bootstraps a cluster')
    .option('--data <dir>', 'data directory')
    .option('--breakable', 'allow fault injection')
    .addOption(
      new Option(
        '--consensus <protocol>',
        'consensus protocol, the same on every member; cannot change later (default: raft)',
      ).choices(Object.keys(PROTOCOLS)),
    )
    .option('--signing-key-file <file>', 'private signing key of this member (Ed25519, PEM); pbft only')
    .option('--public-keys-file <file>', 'public keys of all members; only for pbft')
    .addOption(
      new Option('--storage <kind>', 'where to keep the data: on disk or in memory (default: lmdb)').choices([
        'lmdb',
        'memory',
      ]),
    )
    .option('--quota-bytes <bytes>', 'data size at which writes are rejected (default: 2 GiB)')
    .addOption(
      new Option(
        '--auto-compaction-mode <mode>',
        'unit of the retention: a duration or a number of revisions (default: periodic)',
      ).choices(['periodic', 'revision']),
    )
    .option(
      '--auto-compaction-retention <length>',
      'history to keep, such as 30m (default unit: hours); in revision mode, a revision count (default: 0, keep all)',
    );
}

function addClientFlags(command: Command): Command {
  return command
    .option('--max-txn-ops <n>', 'maximum number of operations in a transaction (default: 128)')
    .option('--max-request-bytes <bytes>', 'maximum size of a request, at most 2.5 MiB (default: 1.5 MiB)')
    .option(
      '--max-connections <n>',
      'maximum number of client connections (default: 32768, or 3/4 of the open file limit)',
    )
    .option(
      '--cors <origins>',
      'origins that may use the store from a browser, such as https://console.example,...; * allows all (default: none)',
    )
    .option(
      '--listen-client-urls <url>',
      'where to listen for clients, if not at the address in --members, such as http://0.0.0.0:2379',
    )
    .option(
      '--listen-peer-urls <url>',
      'where to listen for peers, if not at the address in --members, such as http://0.0.0.0:2380',
    )
    .option(
      '--listen-metrics-urls <urls>',
      'extra health and metrics addresses (no certificate needed), such as http://0.0.0.0:2381',
    )
    .option(
      '--watch-progress-notify-interval <duration>',
      'how often idle watches report progress to clients that ask for it (default: 10m)',
    )
    .addOption(LEGACY_PROGRESS_FLAG)
    .option(
      '--auth-token <kind>',
      'tokens for clients that log in: simple, or jwt,sign-method=RS256,priv-key=FILE,pub-key=FILE,ttl=5m (default: simple)',
    )
    .option('--auth-token-ttl <seconds>', 'idle time after which simple tokens expire (default: 300)')
    .option(
      '--max-concurrent-streams <n>',
      'maximum number of gRPC calls and streams in flight on one client connection (default: no limit)',
    )
    .option(
      '--host-whitelist <hosts>',
      'allowed Host names in HTTP requests, if this member does not use TLS (default: all)',
    )
    .option('--max-watches <n>', 'maximum number of watches (default: 100000)')
    .addOption(new Option('--log-level <level>', 'lowest level to log (default: info)').choices(LOG_LEVELS))
    .option(
      '--slow-request-ms <n>',
      'log requests that take longer than this; 0 logs none (default: 500)',
      integerParser(0, 3_600_000),
    )
    .option('--event-log <file>', 'write events with vector clocks to this file, up to 64 MiB, for "polder trace"');
}

function addTlsFlags(command: Command): Command {
  return command
    .option('--cert-file <file>', 'certificate (PEM) for TLS with clients; reloaded when the file changes')
    .option('--key-file <file>', 'private key for --cert-file')
    .option('--trusted-ca-file <file>', 'require client certificates from this CA')
    .option(
      '--client-cert-auth',
      'require client certificates (implied by --trusted-ca-file); with authentication on, the common name is the user',
    )
    .option('--client-crl-file <file>', 'reject client certificates in this revocation list (CRL)')
    .option('--peer-cert-file <file>', 'certificate (PEM) for TLS between members, valid for the peer host')
    .option('--peer-key-file <file>', 'private key for --peer-cert-file')
    .option('--peer-trusted-ca-file <file>', 'CA that signed the certificates of all members')
    .option(
      '--peer-client-cert-auth',
      'accepted for compatibility with etcd; members always require certificates from each other',
    )
    .option('--client-cert-allowed-hostname <host>', 'reject client certificates that are not valid for this host')
    .option('--peer-cert-allowed-cn <name>', 'require this common name in member certificates')
    .option('--peer-cert-allowed-hostname <host>', 'reject member certificates that are not valid for this host')
    .option(
      '--cipher-suites <names>',
      'cipher suites for TLS 1.2, such as TLS_ECDHE_RSA_WITH_AES_128_GCM_SHA256,...; TLS 1.3 suites are always allowed',
    )
    .option('--peer-crl-file <file>', 'reject member certificates in this revocation list (CRL)');
}
