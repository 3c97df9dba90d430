import { assert, defined } from '../../base/assert.ts';
import { type FieldSerializer, list, record, SerializableState, varint } from '../codecs.ts';
import { configurationCodec } from '../configuration.ts';
import type { Configuration } from '../replica.ts';

interface ConfigurationEntry {
  readonly index: number;
  readonly configuration: Configuration;
}

const configurationEntryCodec = record<ConfigurationEntry>({ index: varint, configuration: configurationCodec });

/**
 * The configurations in the log, plus the last configuration before the log's first entry. A member uses the newest,
 * committed or not (Raft paper §6). Truncating a configuration entry restores the previous configuration
 * (zoo rule R14; see zoo/README.md).
 */
export class Configurations extends SerializableState {
  #entries: ConfigurationEntry[];

  constructor(initial: Configuration) {
    super();
    this.#entries = [{ index: 0, configuration: initial }];
  }

  get latest(): Configuration {
    return this.#latestEntry().configuration;
  }

  get latestIndex(): number {
    return this.#latestEntry().index;
  }

  #latestEntry(): ConfigurationEntry {
    return defined(this.#entries.at(-1), 'there is always a configuration');
  }

  committedAt(commitIndex: number): Configuration {
    return defined(
      this.#entries.findLast(({ index }) => index <= commitIndex),
      'only committed configurations are compacted',
    ).configuration;
  }

  /**
   * Whether any configuration is committed. The bootstrap configuration (index 0) does not count, because it comes from
   * neither the log nor a snapshot.
   */
  hasCommitted(commitIndex: number): boolean {
    return this.#entries.some(({ index }) => index > 0 && index <= commitIndex);
  }

  /** Returns the newest committed configuration, followed by the uncommitted ones, which may yet commit. */
  configurationsSince(commitIndex: number): readonly Configuration[] {
    const committedPosition = this.#entries.findLastIndex(({ index }) => index <= commitIndex);
    return this.#entries.slice(committedPosition).map(({ configuration }) => configuration);
  }

  append(index: number, configuration: Configuration): void {
    assert(index > this.latestIndex, 'configuration indexes increase');
    this.#entries.push({ index, configuration });
  }

  /** Drops the configurations from `index` on. Returns whether any were dropped. */
  truncateFrom(index: number): boolean {
    const previousLength = this.#entries.length;
    this.#entries = this.#entries.filter((entry) => entry.index < index);
    assert(this.#entries.length > 0, 'a committed configuration is never truncated');
    return this.#entries.length < previousLength;
  }

  /**
   * Adopts the configuration of a snapshot at `index`. If the snapshot has none, the cluster's first configuration
   * applies. Later configurations in the log, up to `lastIndex`, are kept.
   */
  install(index: number, configuration: Configuration | null, lastIndex: number): void {
    const laterEntries = this.#entries.filter((entry) => entry.index > index && entry.index <= lastIndex);
    const base = configuration === null ? this.#entries.slice(0, 1) : [{ index, configuration }];
    this.#entries = [...base, ...laterEntries];
  }

  compact(throughIndex: number): void {
    const firstKeptPosition = this.#entries.findLastIndex(({ index }) => index <= throughIndex);
    if (firstKeptPosition > 0) this.#entries = this.#entries.slice(firstKeptPosition);
  }

  /** Saves or restores this object's state: `field` serializes or deserializes each field. */
  serializeFields(field: FieldSerializer): void {
    this.#entries = field(list(configurationEntryCodec), this.#entries);
  }
}
