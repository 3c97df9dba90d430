import type { JSX } from 'preact';
import type { LiveLeases } from '../../../live-api.d.ts';
import { formatCount } from '../format-numbers.ts';
import { type Connection, encodeBase64Url } from './connection.ts';
import { PrefixField, prefix } from './keys.tsx';
import { RequestStatus, usePages } from './request-status.tsx';

interface LeasesProps {
  readonly connection: Connection;
}

export function Leases({ connection }: LeasesProps): JSX.Element {
  return (
    <>
      <PrefixField />
      <LeaseList key={prefix.value} connection={connection} />
    </>
  );
}

function LeaseList({ connection }: LeasesProps): JSX.Element {
  const { showMore, ...request } = usePages<LiveLeases, string>(
    (from, signal) => connection.get('leases', { prefix: encodeBase64Url(prefix.value), from: from ?? '' }, signal),
    ({ next }) => next,
  );
  if (request.value === null) return <RequestStatus {...request} />;
  const leases = request.value.flatMap((page) => page.leases);
  const emptyText =
    prefix.value === '' ? 'No keys expire: there are no leases.' : 'No key with this prefix has a lease.';
  return (
    <>
      <RequestStatus {...request} />
      {leases.length === 0 && showMore === null && <p class="quiet-text">{emptyText}</p>}
      <ul class="leases">
        {leases.map(({ id, keys, moreKeys, remainingSeconds, grantedSeconds }) => (
          <li key={id}>
            <span class="key">
              {keys.join(', ') || 'no keys'}
              {moreKeys > 0 && ` and ${formatCount(moreKeys)} more`}
            </span>
            <small>
              lease {id}, {formatCount(remainingSeconds)} of {formatCount(grantedSeconds)} s left
            </small>
            <progress value={remainingSeconds} max={grantedSeconds} aria-label={`Time left on lease ${id}`} />
          </li>
        ))}
      </ul>
      {showMore !== null && (
        <button type="button" class="text" onClick={showMore}>
          More leases
        </button>
      )}
    </>
  );
}
