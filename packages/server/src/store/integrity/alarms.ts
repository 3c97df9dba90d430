import type { KvRequest } from '@polder/core/kv';
import { OperationError } from '../../base/errors.ts';

/** The members with etcd's alarm CORRUPT, by their etcd ids. */
export interface CorruptionAlarms {
  list(): readonly bigint[];
  /**
   * Whether the alarm stops writes: hashes have differed, or a client has raised it. A member's own damage does not
   * stop writes.
   */
  readonly stopsWrites: boolean;
  /** Why this member is unhealthy, or null if no alarm concerns it. */
  readonly reason: string | null;
  /** Stops writes in the whole cluster. `id` is 0 if it is unknown which member is corrupt. */
  raise(id: bigint): void;
  /** Returns false if there is no such alarm. */
  disarm(id: bigint): boolean;
}

export const HASHES_DIFFER =
  'the members’ data may differ, so the cluster rejects writes. Compare "etcdctl endpoint hashkv --cluster", ' +
  'replace the wrong members, then run "etcdctl alarm disarm"';

/** Throws `CorruptCluster` for the requests that etcd rejects during the alarm. Logins still work, so that root can disarm it. */
export function checkNotCorrupt({ stopsWrites }: CorruptionAlarms, request: KvRequest): void {
  if (!stopsWrites || (request.type === 'client' ? request.request : request).type === 'auth') return;
  throw new OperationError('CorruptCluster', 'notApplied', `The alarm CORRUPT is raised: ${HASHES_DIFFER}.`);
}
