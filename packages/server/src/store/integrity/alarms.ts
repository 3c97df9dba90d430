import type { KvRequest } from '@polder/core/kv/internal';
import { OperationError } from '../../base/errors.ts';

/** Tracks the members for which etcd's CORRUPT alarm is raised. Members are identified by their etcd ids. */
export interface CorruptionAlarms {
  list(): readonly bigint[];
  /**
   * Whether the alarm stops writes. True if the members' data hashes differed, or if a client raised the alarm. An
   * alarm that a member raises for damage to its own store does not stop writes.
   */
  readonly stopsWrites: boolean;
  /** Why this member is unhealthy, or null if no alarm concerns it. */
  readonly reason: string | null;
  /** Raises the alarm, which stops writes in the whole cluster. `id` is 0 if it is unknown which member is corrupt. */
  raise(id: bigint): void;
  /** Clears the alarm. Returns false if there is no such alarm. */
  disarm(id: bigint): boolean;
}

export const HASH_MISMATCH_REASON =
  'the members’ data may differ, so the cluster rejects writes. Compare "etcdctl endpoint hashkv --cluster", ' +
  'replace the corrupt members, then run "etcdctl alarm disarm"';

/**
 * Throws `CorruptCluster` for the requests that etcd rejects during the alarm. Logins still work, so that root can
 * disarm the alarm.
 */
export function checkNotCorrupt({ stopsWrites }: CorruptionAlarms, request: KvRequest): void {
  if (!stopsWrites || (request.type === 'client' ? request.request : request).type === 'auth') return;
  throw new OperationError('CorruptCluster', 'notApplied', `The alarm CORRUPT is raised: ${HASH_MISMATCH_REASON}.`);
}
