import type { LeaseCounts } from '@polder/core/kv/internal';
import type { Exposition } from '../../metrics/exposition.ts';

export function writeLeaseMetrics(leaseCount: number, counts: LeaseCounts, out: Exposition): void {
  out.gauge('polder_leases', 'Current leases.', leaseCount);
  out.counter('etcd_debugging_lease_granted_total', 'Leases granted.', counts.granted);
  out.counter('etcd_debugging_lease_revoked_total', 'Leases revoked or expired.', counts.revoked);
  out.counter(
    'etcd_debugging_lease_renewed_total',
    'Renewals that this member confirmed as the leader.',
    counts.renewed,
  );
  out.counter(
    'etcd_debugging_server_lease_expired_total',
    'Leases that expired while this member was the leader.',
    counts.expired,
  );
}
