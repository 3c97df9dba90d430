/** The alarms of one type that were raised for the whole cluster. Members exchange them, and keep the newest set. */
const MAX_RAISED = 64;

/** The higher version wins. Sets with equal versions are merged, so that no alarm is lost. */
export interface Raised {
  readonly version: number;
  /** etcd ids of the members with an alarm. Clients may name any id. */
  readonly ids: readonly string[];
}

export const NONE_RAISED: Raised = { version: 0, ids: [] };

/** Returns the same object if nothing changes. */
export function withAlarm(raised: Raised, id: bigint): Raised {
  const { ids } = raised;
  return ids.includes(`${id}`) || ids.length >= MAX_RAISED ? raised : nextVersion(raised, [...ids, `${id}`]);
}

/** Returns the same object if nothing changes. */
export function withoutAlarm(raised: Raised, id: bigint): Raised {
  const ids = raised.ids.filter((each) => each !== `${id}`);
  return ids.length === raised.ids.length ? raised : nextVersion(raised, ids);
}

/** Uses the current time, so that the change of a new member wins even if it has missed earlier changes. */
function nextVersion({ version }: Raised, ids: readonly string[]): Raised {
  return { version: Math.max(version + 1, Date.now()), ids };
}

/** Returns `own` if nothing changes. */
export function mergeRaised(own: Raised, other: Raised): Raised {
  if (other.version !== own.version) return other.version > own.version ? other : own;
  const ids = [...new Set([...own.ids, ...other.ids])].slice(0, MAX_RAISED);
  return ids.length > own.ids.length ? { version: own.version, ids } : own;
}

/** Returns null if the value is not a set of alarms. */
export function parseRaised(value: unknown): Raised | null {
  const { version, ids } = Object(value) as Partial<Raised>;
  const isWhole = Number.isSafeInteger(version) && Array.isArray(ids) && ids.length <= MAX_RAISED;
  if (!isWhole || !ids.every((id) => /^\d{1,20}$/.test(String(id)))) return null;
  return { version: Number(version), ids: ids.map(String) };
}
