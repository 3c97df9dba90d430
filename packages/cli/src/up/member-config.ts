/** Writes the configuration file of each member: NAME.json, next to the member's data directory. */
import { existsSync } from 'node:fs';
import { basename, dirname, isAbsolute, join, sep } from 'node:path';
import { CRASH_TOLERANT_PROTOCOLS } from '@polder/core/internal';
import type { RegistersSettings } from '@polder/server';
import { type ClusterFile, type MemberEntry, writeAtomically } from '../cluster/cluster-file.ts';
import { readTextFile } from '../files/text-file.ts';
import { TLS_SETTINGS } from '../serve/settings.ts';
import { EVENT_LOG_EXTENSION } from '../trace/trace-file.ts';
import type { LocalCertificates } from './certificates.ts';
import type { SigningKeyFiles } from './signing-keys.ts';

interface Settings {
  /** Whether fault injection is enabled. */
  readonly breakable: boolean;
  readonly logLevel: string;
  readonly consensus?: string;
  readonly autoReplace?: boolean;
  readonly strongPrefix?: readonly string[];
  readonly siblingsPrefix?: readonly string[];
  readonly eventLog?: string;
  /** The TLS certificates, or null without TLS. */
  readonly certificates: LocalCertificates | null;
  /** The signing keys, or null if the protocol needs no signatures. */
  readonly signing?: SigningKeyFiles | null;
}

export function configPath(directory: string, name: string): string {
  return join(directory, `${name}.json`);
}

/**
 * Writes a member's configuration when `polder up` starts. If the file exists, only the per-start settings are
 * overwritten: the initial member list and the `join` flag keep their values. Returns a function that restores the
 * previous file, if any.
 */
export function writeStartupConfig(
  directory: string,
  { cluster, members }: Pick<ClusterFile, 'cluster' | 'members'>,
  member: MemberEntry,
  settings: Settings,
): () => void {
  const previous = relocatePaths(readConfig(directory, member.name), directory);
  const dataDirectory = join(directory, member.name);
  const defaultConfig = { name: member.name, cluster, members: members.map(toAddresses), dataDirectory };
  const config = { ...(previous ?? defaultConfig), ...buildPerStartFields(settings, member.name, previous) };
  writeConfig(directory, member.name, withFullList(config, defaultConfig.members));
  return () => {
    if (previous !== null) writeConfig(directory, member.name, previous);
  };
}

/** A member that has begun alone would found a second cluster after losing its directory, unless it lists the others. */
function withFullList<Config extends object>(config: Config, members: readonly unknown[]): Config {
  const listsOnlyItself = 'members' in config && Array.isArray(config.members) && config.members.length === 1;
  return listsOnlyItself ? { ...config, members } : config;
}

/**
 * Writes the configuration file of a member that joins. The name of its data directory includes its ID, because member
 * names may be reused.
 */
export function writeJoinerConfig(
  directory: string,
  { cluster, members }: Pick<ClusterFile, 'cluster' | 'members'>,
  member: MemberEntry,
  settings: Settings,
): void {
  const { name, id } = member;
  const dataDirectory = join(directory, `${name}-${id}`);
  const allAddresses = [...members.filter((other) => other.id !== id), member].map(toAddresses);
  for (const other of members) {
    const config = readConfig(directory, other.name);
    if (config !== null) writeConfig(directory, other.name, withFullList(config, allAddresses));
  }
  // Inherit the protocol from the first member. PBFT need not be handled, because a PBFT cluster rejects new members.
  const firstMemberConfig: Partial<Settings> = readConfig(directory, members[0]?.name ?? name) ?? {};
  const { consensus: _, ...otherSettings } = settings;
  const consensus = CRASH_TOLERANT_PROTOCOLS.find((name) => name === firstMemberConfig.consensus);
  const protocol = consensus === undefined ? {} : { consensus };
  const baseConfig = { name, cluster, join: true, members: allAddresses, dataDirectory };
  writeConfig(directory, name, {
    ...baseConfig,
    ...buildPerStartFields(
      { ...otherSettings, ...protocol, ...(firstMemberConfig.autoReplace === true ? { autoReplace: true } : {}) },
      name,
    ),
  });
}

/**
 * Returns the fields that are overwritten on every start. Three settings keep their previous values if omitted: the
 * protocol, `autoReplace` and the register buckets (key prefixes with their own consistency rules). The event log is
 * turned off if omitted.
 */
function buildPerStartFields(
  { breakable, logLevel, consensus, eventLog: eventLogDirectory, certificates, signing, ...settings }: Settings,
  name: string,
  previous: { readonly registers?: RegistersSettings } | null = null,
) {
  const eventLog =
    eventLogDirectory === undefined ? undefined : join(eventLogDirectory, `${name}${EVENT_LOG_EXTENSION}`);
  const { strongPrefix = [], siblingsPrefix = [] } = settings;
  const newBuckets = [
    ...strongPrefix.map((prefix) => ({ prefix, admits: 'strong' })),
    ...siblingsPrefix.map((prefix) => ({ prefix, admits: 'siblings' })),
  ];
  const keptBuckets = (previous?.registers?.buckets ?? []).filter(
    (bucket) => !newBuckets.some(({ prefix, admits }) => admits === bucket.admits || prefix === bucket.prefix),
  );
  const protocol = consensus === undefined ? {} : { consensus };
  const tls = Object.fromEntries(Object.keys(TLS_SETTINGS).map((field) => [field, certificates?.member[field]]));
  return {
    breakable,
    logLevel,
    eventLog,
    ...tls,
    ...protocol,
    ...(settings.autoReplace === undefined ? {} : { autoReplace: settings.autoReplace }),
    ...signing?.configFields(name),
    ...(newBuckets.length === 0
      ? {}
      : { registers: { ...previous?.registers, buckets: [...keptBuckets, ...newBuckets] } }),
  };
}

/**
 * Updates the absolute paths in a configuration, in case the cluster's directory was moved or copied. Otherwise the
 * member would start with no data, or write to the original directory. If a member's data is not next to its
 * configuration file, the data was placed elsewhere on purpose, and the paths stay unchanged.
 */
function relocatePaths(config: { readonly dataDirectory?: string } | null, directory: string): object | null {
  const dataDirectory = config?.dataDirectory;
  if (
    dataDirectory === undefined ||
    !isAbsolute(dataDirectory) ||
    !existsSync(join(directory, basename(dataDirectory)))
  )
    return config;
  const oldPrefix = dirname(dataDirectory) + sep;
  const relocate = (_: string, value: unknown): unknown =>
    typeof value === 'string' && value.startsWith(oldPrefix) ? join(directory, value.slice(oldPrefix.length)) : value;
  return JSON.parse(JSON.stringify(config), relocate) as object;
}

function toAddresses({ pid: _pid, ...addresses }: MemberEntry): object {
  return addresses;
}

function readConfig(directory: string, name: string): object | null {
  try {
    return JSON.parse(readTextFile(configPath(directory, name))) as object;
  } catch {
    return null;
  }
}

function writeConfig(directory: string, name: string, config: object): void {
  writeAtomically(configPath(directory, name), `${JSON.stringify(config, null, 2)}\n`);
}
