import { useSignal } from '@preact/signals';
import type { JSX } from 'preact';
import { useEffect } from 'preact/hooks';
import type { LiveLeases } from '../../../live-api.d.ts';
import { formatCount } from '../format-numbers.ts';
import type { Connection } from './connection.ts';
import { RequestStatus, useRequest } from './request-status.tsx';

const POLL_INTERVAL_MS = 5_000;

export function Leases({ connection }: { readonly connection: Connection }): JSX.Element {
  const refreshCount = useSignal(0);
  useEffect(() => {
    const timer = setInterval(() => refreshCount.value++, POLL_INTERVAL_MS);
    return () => clearInterval(timer);
  }, []);
  const request = useRequest(() => connection.get<LiveLeases>('leases'), String(refreshCount.value)).value;
  if (request.type !== 'loaded') return <RequestStatus state={request} />;
  const { leases, more } = request.value;
  if (leases.length === 0) return <p class="quiet-text">No keys expire: there are no leases.</p>;
  return (
    <>
      <ul class="leases">
        {leases.map(({ id, keys, moreKeys, remainingSeconds, grantedSeconds }) => (
          <li key={id}>
            <span class="key">
              {keys.join(', ') || 'no keys'}
              {moreKeys > 0 && ` and ${formatCount(moreKeys)} more`}
            </span>
            <small>
              {formatCount(remainingSeconds)} of {formatCount(grantedSeconds)} s left
            </small>
            <progress value={remainingSeconds} max={grantedSeconds} aria-label={`Time left on lease ${id}`} />
          </li>
        ))}
      </ul>
      {more > 0 && <p class="quiet-text">And {formatCount(more)} more.</p>}
    </>
  );
}
