import type { JSX } from 'preact';
import type { LiveLeases } from '../../../live-api.d.ts';
import { formatCount } from '../format-numbers.ts';
import type { Connection } from './connection.ts';
import { RequestStatus, usePolling } from './request-status.tsx';

export function Leases({ connection }: { readonly connection: Connection }): JSX.Element {
  const request = usePolling((signal) => connection.get<LiveLeases>('leases', {}, signal), 0);
  if (request.value === null) return <RequestStatus {...request} />;
  const { leases, more } = request.value;
  return (
    <>
      <RequestStatus {...request} />
      {leases.length === 0 && <p class="quiet-text">No keys expire: there are no leases.</p>}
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
