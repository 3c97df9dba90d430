import { defined } from '@polder/core/internal';
import type { Host } from './host.ts';
import { memberId64 } from './membership/cluster-members.ts';
import type { ResolvedOptions } from './options.ts';
import { MemberTelemetry } from './telemetry.ts';

/** Creates a member's telemetry. `getHost` returns undefined until the host exists. */
export function newTelemetry(
  { self, cluster, logger, slowRequestMs }: ResolvedOptions,
  getHost: () => Pick<Host<never, never, never, never>, 'options' | 'status' | 'delays'> | undefined,
): MemberTelemetry {
  return new MemberTelemetry({
    name: self.name,
    // The data directory may record a different id than the member list.
    get member() {
      return (getHost()?.options.self ?? self).id;
    },
    status: () => defined(getHost(), 'the status is read only after the host exists').status(),
    isSlow: () => (getHost()?.delays.whySlow ?? null) !== null,
    getEtcdId: (member) => memberId64(cluster, member),
    logger,
    slowRequestMs: slowRequestMs === null ? Number.POSITIVE_INFINITY : slowRequestMs,
  });
}
