/** A versioned set of cluster-wide alarms of one type. Members exchange their sets, and keep the newest. */
const MAX_ALARMS = 64;

/** The higher version wins. If two sets have the same version, they are merged, so that no alarm is lost. */
export interface AlarmSet {
  readonly version: number;
  /** etcd IDs of the members with an alarm. A client may raise an alarm for any ID, even an unknown one. */
  readonly ids: readonly string[];
}

export const NO_ALARMS: AlarmSet = { version: 0, ids: [] };

/** Adds an alarm. Returns the same object if nothing changes. */
export function withAlarm(alarms: AlarmSet, id: bigint): AlarmSet {
  const { ids } = alarms;
  return ids.includes(`${id}`) || ids.length >= MAX_ALARMS ? alarms : nextVersion(alarms, [...ids, `${id}`]);
}

/** Removes an alarm. Returns the same object if nothing changes. */
export function withoutAlarm(alarms: AlarmSet, id: bigint): AlarmSet {
  const ids = alarms.ids.filter((each) => each !== `${id}`);
  return ids.length === alarms.ids.length ? alarms : nextVersion(alarms, ids);
}

/**
 * Versions are based on the wall clock. The latest change therefore wins, even if its author missed earlier changes.
 */
function nextVersion({ version }: AlarmSet, ids: readonly string[]): AlarmSet {
  return { version: Math.max(version + 1, Date.now()), ids };
}

/** Returns the newer set, or the union if the versions are equal. Returns `local` itself if nothing changes. */
export function mergeAlarmSets(local: AlarmSet, remote: AlarmSet): AlarmSet {
  if (remote.version !== local.version) return remote.version > local.version ? remote : local;
  const ids = [...new Set([...local.ids, ...remote.ids])].slice(0, MAX_ALARMS);
  return ids.length > local.ids.length ? { version: local.version, ids } : local;
}

/** Returns null if the value is not a set of alarms. */
export function parseAlarmSet(value: unknown): AlarmSet | null {
  const { version, ids } = Object(value) as Partial<AlarmSet>;
  const isValid = Number.isSafeInteger(version) && Array.isArray(ids) && ids.length <= MAX_ALARMS;
  if (!isValid || !ids.every((id) => /^\d{1,20}$/.test(String(id)))) return null;
  return { version: Number(version), ids: ids.map(String) };
}
