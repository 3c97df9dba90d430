/**
 * Tracks the etcd alarms of all members. Members exchange alarms directly, not through the log. Alarms are therefore
 * visible even in a minority partition.
 * A member reports NOSPACE while it lacks disk space, and CORRUPT while its own store is damaged. These local alarms do
 * not block other members. By contrast, an alarm raised by a client or by a hash mismatch blocks all writes in the
 * cluster until it is disarmed.
 */

import { join } from 'node:path';
import { type Network, protocolOf, utf8 } from '@polder/core/internal';
import { CHANNELS } from '../../base/channels.ts';
import { decodeStrictUtf8 } from '../../base/unicode.ts';
import type { Host } from '../../host/host.ts';
import { memberId64 } from '../../host/membership/cluster-members.ts';
import { readSmallFile, reportFailedWrite } from '../../storage/disk/small-files.ts';
import { replaceFileSync } from '../../storage/disk/temporary-files.ts';
import { type CorruptionAlarms, HASH_MISMATCH_REASON } from '../../store/integrity/alarms.ts';
import type { Alarms } from '../../store/store.ts';
import { type AlarmSet, mergeAlarmSets, NO_ALARMS, parseAlarmSet, withAlarm, withoutAlarm } from './raised-alarms.ts';

const FILE = 'alarms.json';
const BROADCAST_INTERVAL_MS = 1_000;
/** How long a peer's out-of-space report stays valid. */
const REPORT_TTL_MS = 5_000;

interface AlarmReport {
  readonly noSpace: AlarmSet;
  /** The CORRUPT alarms, or null if an old file has none. */
  readonly corrupt: AlarmSet | null;
  /** Whether the sender is out of disk space. */
  readonly lacksRoom: boolean;
  /** Whether the sender's own store is damaged. */
  readonly isDamaged: boolean;
  /** Whether the sender still lists the receiver as damaged. */
  readonly listsYou: boolean;
}

export type AlarmHost = Pick<
  Host<never, never, never, never>,
  'options' | 'links' | 'checks' | 'onClose' | 'clusterMembers' | 'onStopped'
>;

/** The local conditions that raise an alarm for this member. */
export interface LocalConditions {
  readonly lacksRoom: () => boolean;
  readonly isDamaged: () => boolean;
}

export class AlarmTracker implements Alarms {
  /** The CORRUPT alarms. */
  readonly corruption: CorruptionAlarms;
  readonly #host: AlarmHost;
  readonly #localConditions: LocalConditions;
  readonly #network: Network;
  /** When each peer last reported a lack of space. */
  readonly #noSpaceReportedMs = new Map<number, number>();
  /** Peers that have reported corruption. These reports do not expire, because such a member may have stopped. */
  readonly #damagedPeers = new Set<number>();
  #noSpaceAlarms: AlarmSet;
  #corruptAlarms: AlarmSet;

  constructor(host: AlarmHost, conditions: LocalConditions) {
    this.#host = host;
    this.#localConditions = conditions;
    const stored = this.#load();
    this.#noSpaceAlarms = stored?.noSpace ?? NO_ALARMS;
    this.#corruptAlarms = stored?.corrupt ?? NO_ALARMS;
    this.corruption = this.#createCorruptionAlarms();
    this.#network = host.links.openChannel(CHANNELS.alarms, (from, _, frame) => this.#onFrame(from, frame));
    const stopBroadcasting = host.checks.every(BROADCAST_INTERVAL_MS, () => {
      const hasAlarm = this.isNoSpaceRaised || conditions.lacksRoom() || this.#listCorrupt().length > 0;
      if (hasAlarm) this.#broadcastReport();
      return hasAlarm;
    });
    host.onClose(async () => {
      stopBroadcasting();
      if (conditions.isDamaged()) this.#broadcastReport();
    });
  }

  /** Whether a client has stopped the cluster's writes with NOSPACE. */
  get isNoSpaceRaised(): boolean {
    return this.#noSpaceAlarms.ids.length > 0;
  }

  /** Returns the IDs of the members with a NOSPACE alarm. `raise` and `disarm` also apply to NOSPACE only. */
  list(): readonly bigint[] {
    const cutoffMs = performance.now() - REPORT_TTL_MS;
    const isPeerOutOfSpace = (id: number): boolean =>
      (this.#noSpaceReportedMs.get(id) ?? Number.NEGATIVE_INFINITY) > cutoffMs;
    return this.#listAlarmIds(this.#noSpaceAlarms, this.#localConditions.lacksRoom(), isPeerOutOfSpace);
  }

  raise(id: bigint): void {
    this.#updateAndBroadcast(withAlarm(this.#noSpaceAlarms, id), this.#corruptAlarms);
  }

  disarm(id: bigint): boolean {
    return this.#updateAndBroadcast(withoutAlarm(this.#noSpaceAlarms, id), this.#corruptAlarms);
  }

  #createCorruptionAlarms(): CorruptionAlarms {
    const stopsWrites = (): boolean => this.#corruptAlarms.ids.length > 0;
    const { isDamaged } = this.#localConditions;
    return {
      list: () => this.#listCorrupt(),
      raise: (id) => void this.#updateAndBroadcast(this.#noSpaceAlarms, withAlarm(this.#corruptAlarms, id)),
      disarm: (id) => this.#updateAndBroadcast(this.#noSpaceAlarms, withoutAlarm(this.#corruptAlarms, id)),
      get stopsWrites() {
        return stopsWrites();
      },
      get reason() {
        if (isDamaged()) return 'this member’s store is damaged';
        return stopsWrites() ? HASH_MISMATCH_REASON : null;
      },
    };
  }

  #listCorrupt(): readonly bigint[] {
    return this.#listAlarmIds(this.#corruptAlarms, this.#localConditions.isDamaged(), (id) =>
      this.#damagedPeers.has(id),
    );
  }

  #listAlarmIds(
    raisedAlarms: AlarmSet,
    hasLocalAlarm: boolean,
    peerHasAlarm: (peer: number) => boolean,
  ): readonly bigint[] {
    const { options, clusterMembers } = this.#host;
    const members = clusterMembers.members.filter(({ id }) =>
      id === options.self.id ? hasLocalAlarm : peerHasAlarm(id),
    );
    return [...new Set([...raisedAlarms.ids.map(BigInt), ...members.map(({ id }) => memberId64(options.cluster, id))])];
  }

  #updateAndBroadcast(noSpace: AlarmSet, corrupt: AlarmSet): boolean {
    const hasChanged = this.#updateAlarms(noSpace, corrupt);
    if (hasChanged) this.#broadcastReport();
    return hasChanged;
  }

  /** Replaces and persists the alarm sets. Returns whether they changed. */
  #updateAlarms(noSpace: AlarmSet, corrupt: AlarmSet): boolean {
    if (noSpace === this.#noSpaceAlarms && corrupt === this.#corruptAlarms) return false;
    const { dataDirectory } = this.#host.options;
    this.#host.checks.onActivity();
    this.#noSpaceAlarms = noSpace;
    this.#corruptAlarms = corrupt;
    if (dataDirectory === undefined) return true;
    const path = join(dataDirectory, FILE);
    try {
      replaceFileSync(path, JSON.stringify({ ...noSpace, corrupt }));
    } catch (error) {
      reportFailedWrite(this.#host, error, 'cannot store the alarms; after a restart this member will ask the others');
    }
    return true;
  }

  #load(): AlarmReport | null {
    const { logger, dataDirectory } = this.#host.options;
    if (dataDirectory === undefined) return null;
    const stored = readSmallFile(join(dataDirectory, FILE), (bytes) => parseAlarmReport(bytes.toString()));
    if (stored === 'damaged') logger.warn(`${FILE} is damaged, so this member knows only the alarms of the others`);
    return typeof stored === 'string' ? null : stored;
  }

  #broadcastReport(): void {
    for (const id of this.#host.links.reachable()) this.#sendReport(id);
  }

  #sendReport(to: number): void {
    const conditions = { lacksRoom: this.#localConditions.lacksRoom(), isDamaged: this.#localConditions.isDamaged() };
    const report = {
      ...this.#noSpaceAlarms,
      corrupt: this.#corruptAlarms,
      ...conditions,
      listsYou: this.#damagedPeers.has(to),
    };
    this.#network.send(to, utf8(JSON.stringify(report)));
  }

  #onFrame(from: number, frame: Uint8Array): void {
    const report = parseAlarmReport(decodeStrictUtf8(frame) ?? '');
    if (report === null || this.#host.clusterMembers.byId(from) === undefined) return;
    if (report.lacksRoom) this.#noSpaceReportedMs.set(from, performance.now());
    else this.#noSpaceReportedMs.delete(from);
    if (report.isDamaged) this.#damagedPeers.add(from);
    else this.#damagedPeers.delete(from);
    // A protocol that signs its messages tolerates Byzantine members. Under such a protocol, ignore a peer's CORRUPT
    // alarms, because a single member must not be able to declare the cluster corrupt.
    const corrupt = (protocolOf(this.#host.options.consensus).signs ? null : report.corrupt) ?? this.#corruptAlarms;
    this.#updateAlarms(
      mergeAlarmSets(this.#noSpaceAlarms, report.noSpace),
      mergeAlarmSets(this.#corruptAlarms, corrupt),
    );
    const isPeerBehind =
      report.noSpace.version < this.#noSpaceAlarms.version || corrupt.version < this.#corruptAlarms.version;
    if (isPeerBehind || (report.listsYou && !this.#localConditions.isDamaged())) this.#sendReport(from);
  }
}

/** Returns null if the JSON is malformed or from an incompatible version. */
export function parseAlarmReport(json: string): AlarmReport | null {
  try {
    const fields = Object(JSON.parse(json)) as Partial<Record<keyof AlarmReport, unknown>>;
    const noSpace = parseAlarmSet(fields);
    const flags = {
      lacksRoom: fields.lacksRoom === true,
      isDamaged: fields.isDamaged === true,
      listsYou: fields.listsYou === true,
    };
    return noSpace === null ? null : { noSpace, corrupt: parseAlarmSet(fields.corrupt), ...flags };
  } catch {
    return null;
  }
}
