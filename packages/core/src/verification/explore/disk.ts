/** Models a member's disk during state-space exploration. */

import { unreachable } from '../../base/assert.ts';
import { PolderError } from '../../base/error.ts';
import { bool, list, record, sortedMap, varint, varintOr } from '../../consensus/codecs.ts';
import { entryCodec } from '../../consensus/entry-codec.ts';
import type { Entry, LogRecord, RecoveredState } from '../../consensus/replica.ts';

/** Returns the disk's contents after this record has become durable. */
export function applyRecord(disk: RecoveredState, record: LogRecord): RecoveredState {
  switch (record.type) {
    case 'vote':
      return { ...disk, term: record.term, votedFor: record.votedFor };
    case 'entry':
      return { ...disk, entries: withEntry(disk.entries, record.entry) };
    case 'directory':
      return { ...disk, directories: new Map([...disk.directories, [record.member, record.directory]]) };
    case 'registered':
      return { ...disk, registered: true };
    case 'snapshot':
      throw outOfScopeError('a snapshot');
    case 'chosen':
      return { ...disk, chosenIndex: record.index };
    case 'accepted':
      throw outOfScopeError('Paxos');
    default:
      return unreachable(record);
  }
}

/** Returns the log with `entry` appended, after dropping all entries at its index and above. */
export function withEntry(entries: readonly Entry[], entry: Entry): readonly Entry[] {
  return [...entries.filter((each) => each.index < entry.index), entry];
}

export function outOfScopeError(feature: string): PolderError {
  return new PolderError('OutOfScope', `exploration does not cover ${feature}: use fewer entries, or simulate instead`);
}

/** Encodes the state that survives a crash, without the fields that are equal on all members. */
export const diskCodec = record<Omit<RecoveredState, 'snapshotIndex' | 'snapshotTerm' | 'snapshotFile' | 'accepted'>>({
  boot: varint,
  term: varint,
  votedFor: varint,
  entries: list(entryCodec),
  directories: sortedMap(varint),
  registered: bool,
  chosenIndex: varintOr(undefined),
});
