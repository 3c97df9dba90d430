/** The settings of `polder serve`. Flags, variables, fields of the file and the manual's page all derive from here. */
import { PROTOCOLS } from '@polder/core/internal';
import { usageError } from '../exit-code.ts';
import { integerParser } from '../integer-flag.ts';
import {
  BOOLEAN,
  integer,
  listOf,
  MEMBERS,
  oneOf,
  PATH,
  type SettingType,
  STRING,
  secondsOrDuration,
  timingType,
  UNVALIDATED,
} from './setting-types.ts';

export interface Setting {
  /** A setting without a flag has no environment variable either. */
  readonly flag?: string;
  readonly help?: string;
  readonly type: SettingType;
  readonly parseFlag?: (text: string) => number;
  readonly default?: unknown;
  /** Describes what the member does if it gets no value. */
  readonly memberDefault?: string;
  readonly manual?: Note;
}

/** What the manual says about a setting, in addition to its help text. */
interface Note {
  /** Whether all members need the same value, as shown in the table. Default: "no". */
  readonly sameOnAllMembers?: string;
  /** Overrides the default value that the help text states. */
  readonly default?: string;
  /** Replaces the help text. */
  readonly meaning?: string;
}

type Settings = Readonly<Record<string, Setting>>;

export const LOG_LEVELS = ['trace', 'debug', 'info', 'warn', 'error', 'fatal', 'silent'] as const;
const CERTIFICATE_NAME = { ...STRING, expected: 'the name in a certificate' };

const MEMBER_SETTINGS = {
  name: { flag: '--name <name>', help: 'name of this member', type: STRING, manual: { default: 'required' } },
  dataDirectory: {
    flag: '--data <dir>',
    help: 'data directory',
    type: { ...STRING, expected: 'the path of a directory' },
    manual: { default: 'required', meaning: '[Data directory](../operations/members.md#data-directory)' },
  },
  members: {
    flag: '--members <list>',
    help: 'all members: name=id@peerHost:peerPort/clientHost:clientPort,...',
    type: MEMBERS,
    default: [],
    manual: {
      default: 'required',
      sameOnAllMembers: 'at the first start',
      meaning: 'All members with their addresses',
    },
  },
  cluster: {
    flag: '--cluster <name>',
    help: 'name of the cluster, the same on every member',
    type: STRING,
    default: 'polder',
    manual: { sameOnAllMembers: 'yes', meaning: 'Name of the cluster' },
  },
  join: {
    flag: '--join',
    help: 'wait to be added to a running cluster; --members needs only this member, with its new ID',
    type: BOOLEAN,
    default: false,
    manual: { meaning: 'Wait to be [added to a running cluster](../operations/membership.md)' },
  },
  autoReplace: {
    flag: '--auto-replace',
    help: 'rejoin as a new member whenever the log is damaged or the data directory is lost',
    type: BOOLEAN,
    manual: {
      sameOnAllMembers: 'recommended',
      meaning:
        '[Rejoin as a new member](../operations/membership.md#a-damaged-log-or-a-lost-directory) whenever the log is damaged or the directory is lost',
    },
  },
  replace: {
    flag: '--replace',
    help: 'after data loss, rejoin once as a new member; never bootstraps a cluster',
    type: BOOLEAN,
    manual: { meaning: 'Rejoin as a new member once, after data loss. Never bootstraps a cluster' },
  },
  trustLog: {
    flag: '--trust-log',
    help: 'vote despite a truncated log, if another voter is lost for good; may lose writes',
    type: BOOLEAN,
    manual: {
      meaning:
        'For one start: [vote despite a truncated log](../operations/disks.md#a-truncated-log). May lose acknowledged writes',
    },
  },
  consensus: {
    flag: '--consensus <protocol>',
    help: 'consensus protocol, the same on every member; cannot change later',
    memberDefault: 'raft',
    type: oneOf(Object.keys(PROTOCOLS)),
    manual: {
      sameOnAllMembers: 'yes',
      meaning: '`raft`, `paxos` or [`pbft`](../operations/pbft.md). It cannot change later',
    },
  },
  signingKeyFile: {
    flag: '--signing-key-file <file>',
    help: 'private signing key of this member (Ed25519, PEM); pbft only',
    type: PATH,
  },
  publicKeysFile: {
    flag: '--public-keys-file <file>',
    help: 'public keys of all members; only for pbft',
    type: PATH,
    manual: { sameOnAllMembers: 'yes' },
  },
  timing: {
    type: timingType(),
    manual: {
      sameOnAllMembers: 'recommended',
      default: '[see below](#timing)',
      meaning: 'Election and request timeouts',
    },
  },
  peerSecretFile: {
    flag: '--peer-secret-file <file>',
    help: 'secret that authenticates and encrypts the links between members; or set POLDER_PEER_SECRET to the secret itself',
    type: PATH,
    manual: {
      sameOnAllMembers: 'the secret in it',
      meaning:
        'File with [the secret of the links between members](../operations/security.md#the-peer-secret). `POLDER_PEER_SECRET` takes the secret itself',
    },
  },
  trustNetwork: {
    flag: '--trust-network',
    help: 'give all rights to whoever reaches the ports, instead of requiring a peer secret or TLS, and logins',
    type: BOOLEAN,
    manual: {
      default: 'false',
      meaning: 'Give all rights to [whoever reaches the ports](../operations/security.md#who-gets-in)',
    },
  },
  tunnels: {
    flag: '--tunnels <boolean>',
    help: 'reach a peer through other members while its link is broken, and relay for them',
    memberDefault: 'true',
    type: BOOLEAN,
    manual: {
      sameOnAllMembers: 'recommended',
      meaning:
        'Reach a peer [through other members](../operations/under-stress.md#partial-partitions) while its link is broken, and relay for them',
    },
  },
  autoTransfer: {
    flag: '--auto-transfer <boolean>',
    help: 'transfer leadership if this member is far slower than a follower',
    memberDefault: 'true',
    type: BOOLEAN,
    manual: {
      sameOnAllMembers: 'recommended',
      meaning:
        'Transfer leadership if this member is [far slower](../operations/under-stress.md#a-slow-member) than a follower',
    },
  },
  leaseReads: {
    type: BOOLEAN,
    default: false,
    manual: {
      sameOnAllMembers: 'yes',
      default: 'off',
      meaning:
        'The leader answers reads without asking a majority. This relies on clocks, and a crashed leader is replaced only after an election timeout',
    },
  },
  registers: {
    type: UNVALIDATED,
    manual: { sameOnAllMembers: 'yes', meaning: '[Register](../guides/registers.md) options: `buckets`, `initial`' },
  },
} satisfies Settings;

const DATA_SETTINGS = {
  storage: {
    flag: '--storage <kind>',
    help: 'where to keep the data: on disk or in memory',
    memberDefault: 'lmdb',
    type: oneOf(['lmdb', 'memory']),
    manual: { meaning: '`lmdb` keeps the data on disk. `memory` keeps it in memory, with log and snapshots on disk' },
  },
  quotaBytes: {
    flag: '--quota-bytes <bytes>',
    help: 'data size at which writes are rejected',
    memberDefault: '2 GiB',
    type: integer(1, 'a number of bytes'),
    manual: { default: '2 GiB; 32 MiB with PBFT' },
  },
  autoCompactionRetention: {
    flag: '--auto-compaction-retention <length>',
    help: 'history to keep, such as 30m (default unit: hours); in revision mode, a revision count; 0 keeps everything',
    memberDefault: 'compact only when the quota is nearly full',
    type: UNVALIDATED,
    manual: { sameOnAllMembers: 'recommended' },
  },
  autoCompactionMode: {
    flag: '--auto-compaction-mode <mode>',
    help: 'unit of the retention: a duration or a number of revisions',
    memberDefault: 'periodic',
    type: oneOf(['periodic', 'revision']),
    manual: {
      sameOnAllMembers: 'recommended',
      meaning: '`periodic`: the retention is a duration. `revision`: it is a number of revisions',
    },
  },
} satisfies Settings;

const ADDRESS_SETTINGS = {
  listenClientUrls: {
    flag: '--listen-client-urls <url>',
    help: 'where to listen for clients, if not at the address in --members, such as http://0.0.0.0:2379',
    type: listOf('a URL such as http://0.0.0.0:2379'),
    manual: {
      meaning: 'Client bind address, if not [the advertised one](../operations/deployment.md#addresses)',
      default: 'from `--members`',
    },
  },
  listenPeerUrls: {
    flag: '--listen-peer-urls <url>',
    help: 'where to listen for peers, if not at the address in --members, such as http://0.0.0.0:2380',
    type: listOf('a URL such as http://0.0.0.0:2380'),
    manual: { meaning: 'Where to listen for members, such as `http://0.0.0.0:2380`', default: 'from `--members`' },
  },
  listenMetricsUrls: {
    flag: '--listen-metrics-urls <urls>',
    help: 'extra health and metrics addresses (no certificate needed), such as http://0.0.0.0:2381',
    type: listOf('URLs such as http://0.0.0.0:2381'),
    manual: { meaning: 'Additional addresses for health and metrics, always without TLS' },
  },
  cors: {
    flag: '--cors <origins>',
    help: 'origins that may use the store from a browser, such as https://console.example,...; * allows all',
    memberDefault: 'none',
    type: listOf('origins such as https://console.example'),
    manual: {
      meaning: 'Origins of [web pages](../operations/security.md#web-pages) that may use the store; `*` allows all',
    },
  },
  hostWhitelist: {
    flag: '--host-whitelist <hosts>',
    help: 'allowed Host names in HTTP requests, if this member does not use TLS',
    memberDefault: 'all',
    type: listOf('host names such as db1.example'),
    manual: {
      meaning:
        'Allowed `Host` names in HTTP requests to a member without TLS. gRPC and `--listen-metrics-urls` ignore it',
    },
  },
} satisfies Settings;

const CLIENT_SETTINGS = {
  maxTxnOps: {
    flag: '--max-txn-ops <n>',
    help: 'maximum number of operations in a transaction',
    memberDefault: '128',
    type: integer(1, 'a number of operations'),
  },
  maxRequestBytes: {
    flag: '--max-request-bytes <bytes>',
    help: 'maximum size of a request, at most 2.5 MiB',
    memberDefault: '1.5 MiB',
    type: integer(1, 'a number of bytes'),
    manual: { meaning: 'Maximum size of a request, at most 2.5 MiB. `etcdctl` itself sends at most 2 MiB' },
  },
  maxConnections: {
    flag: '--max-connections <n>',
    help: 'maximum number of client connections',
    memberDefault: '32768, or 3/4 of the open file limit',
    type: integer(1, 'a number of connections'),
  },
  maxConcurrentStreams: {
    flag: '--max-concurrent-streams <n>',
    help: 'maximum number of gRPC calls and streams in flight on one client connection',
    memberDefault: 'no limit',
    type: integer(1, 'a number of calls'),
  },
  maxWatches: {
    flag: '--max-watches <n>',
    help: 'maximum number of watches',
    memberDefault: '100000',
    type: integer(1, 'a number of watches'),
  },
  watchProgressNotifyInterval: {
    flag: '--watch-progress-notify-interval <duration>',
    help: 'how often idle watches report progress to clients that ask for it',
    memberDefault: '10m',
    type: { ...STRING, expected: 'a duration such as 1m' },
  },
  authToken: {
    flag: '--auth-token <kind>',
    help: 'tokens for clients that log in: simple, or jwt,sign-method=RS256,priv-key=FILE,pub-key=FILE,ttl=5m',
    memberDefault: 'simple',
    type: { ...STRING, expected: 'simple, or jwt,sign-method=RS256,priv-key=FILE,…' },
    manual: {
      sameOnAllMembers: 'yes',
      meaning: 'Login tokens: `simple`, or [`jwt,…`](../operations/security.md#signed-tokens)',
    },
  },
  authTokenTtl: {
    flag: '--auth-token-ttl <seconds>',
    help: 'idle time after which simple tokens expire',
    memberDefault: '300',
    type: secondsOrDuration(),
    manual: { meaning: 'Idle timeout of simple tokens: seconds, or a duration' },
  },
} satisfies Settings;

export const TLS_SETTINGS = {
  certFile: {
    flag: '--cert-file <file>',
    help: 'certificate (PEM) for TLS with clients; reloaded when the file changes',
    type: PATH,
  },
  keyFile: { flag: '--key-file <file>', help: 'private key for --cert-file', type: PATH },
  trustedCaFile: { flag: '--trusted-ca-file <file>', help: 'require client certificates from this CA', type: PATH },
  clientCertAuth: {
    flag: '--client-cert-auth',
    help: 'with authentication on, take the common name of a client certificate as the user. --trusted-ca-file alone only requires a certificate',
    type: BOOLEAN,
  },
  clientCrlFile: {
    flag: '--client-crl-file <file>',
    help: 'reject client certificates in this revocation list (CRL)',
    type: PATH,
  },
  clientCertAllowedHostname: {
    flag: '--client-cert-allowed-hostname <host>',
    help: 'reject client certificates that are not valid for this host',
    type: CERTIFICATE_NAME,
  },
  peerCertFile: {
    flag: '--peer-cert-file <file>',
    help: 'certificate (PEM) for TLS between members, valid for the peer host',
    type: PATH,
    manual: { sameOnAllMembers: 'no, but set it on all or none' },
  },
  peerKeyFile: { flag: '--peer-key-file <file>', help: 'private key for --peer-cert-file', type: PATH },
  peerTrustedCaFile: {
    flag: '--peer-trusted-ca-file <file>',
    help: 'CA that signed the certificates of all members',
    type: PATH,
  },
  peerClientCertAuth: {
    flag: '--peer-client-cert-auth',
    help: 'accepted for compatibility with etcd; members always require certificates from each other',
    type: BOOLEAN,
    manual: { meaning: 'No effect: members always require certificates from each other' },
  },
  peerCrlFile: {
    flag: '--peer-crl-file <file>',
    help: 'reject member certificates in this revocation list (CRL)',
    type: PATH,
  },
  peerCertAllowedCn: {
    flag: '--peer-cert-allowed-cn <name>',
    help: 'require this common name in member certificates',
    type: CERTIFICATE_NAME,
  },
  peerCertAllowedHostname: {
    flag: '--peer-cert-allowed-hostname <host>',
    help: 'reject member certificates that are not valid for this host',
    type: CERTIFICATE_NAME,
  },
  cipherSuites: {
    flag: '--cipher-suites <names>',
    help: 'cipher suites for TLS 1.2, such as TLS_ECDHE_RSA_WITH_AES_128_GCM_SHA256,...; TLS 1.3 suites are always allowed',
    type: listOf('names of cipher suites'),
    manual: {
      default: 'Node’s',
      meaning: 'Cipher suites for TLS 1.2, named as in etcd. TLS 1.3 suites are always allowed',
    },
  },
} satisfies Settings;

const LOG_SETTINGS = {
  logLevel: {
    flag: '--log-level <level>',
    help: 'lowest level to log',
    type: oneOf(LOG_LEVELS),
    default: 'info',
    manual: { meaning: 'Lowest level to log' },
  },
  slowRequestMs: {
    flag: '--slow-request-ms <n>',
    help: 'log requests that take longer than this; 0 logs none',
    memberDefault: '500',
    type: integer(0, 'a number of milliseconds, or 0 for none'),
    parseFlag: integerParser(0, 3_600_000),
  },
  eventLog: {
    flag: '--event-log <file>',
    help: 'write events with vector clocks to this file, up to 64 MiB, for "polder trace"',
    type: PATH,
    manual: { meaning: 'File for [events with vector clocks](../guides/event-logs.md)' },
  },
  eventLogBytes: {
    type: integer(1, 'a number of bytes'),
    manual: { default: '64 MiB', meaning: 'Maximum size of the event log; logging stops at this limit' },
  },
  breakable: {
    flag: '--breakable',
    help: 'allow fault injection',
    type: BOOLEAN,
    default: false,
    manual: { meaning: 'Let clients inject faults. Never use it in production' },
  },
} satisfies Settings;

/** The settings by the heading in the manual. */
export const SECTIONS: Readonly<Record<string, Settings>> = {
  'Member and cluster': MEMBER_SETTINGS,
  Data: DATA_SETTINGS,
  Addresses: ADDRESS_SETTINGS,
  Clients: CLIENT_SETTINGS,
  TLS: TLS_SETTINGS,
  'Logs and tests': LOG_SETTINGS,
};

/** The settings by their field in the configuration file. */
export const SETTINGS: Settings = Object.fromEntries(Object.values(SECTIONS).flatMap(Object.entries));
export const CONFIG_FIELDS = Object.keys(SETTINGS);

/** Returns the environment variable of a flag: POLDER_CERT_FILE for `--cert-file <file>`. */
export function variableOf(flag: string): string {
  return `POLDER${flag.replace(/ .*/, '').replaceAll(/-+/g, '_').toUpperCase()}`;
}

/** Returns undefined if the value was not given. Throws if it is invalid. */
export function readSetting(setting: string, value: unknown): unknown {
  if (value === undefined || value === null) return undefined;
  const { expected, parse } = (SETTINGS[setting] as Setting).type;
  const parsed = parse(value);
  if (parsed === undefined) throw usageError(`${setting} is ${JSON.stringify(value)}. It must be ${expected}.`);
  return parsed;
}
