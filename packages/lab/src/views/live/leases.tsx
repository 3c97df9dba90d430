import { useSignal } from '@preact/signals';
import type { JSX } from 'preact';
import { useEffect } from 'preact/hooks';
import type { LiveLeases } from '../../../live-api.d.ts';
import { Unanswered, useAnswer } from './answer.tsx';
import type { Connection } from './connection.ts';
import { grouped } from './live-scene.ts';

const EVERY_MS = 5_000;

export function Leases({ connection }: { readonly connection: Connection }): JSX.Element {
  const readings = useSignal(0);
  useEffect(() => {
    const timer = setInterval(() => readings.value++, EVERY_MS);
    return () => clearInterval(timer);
  }, []);
  const answer = useAnswer(() => connection.ask<LiveLeases>('leases'), String(readings.value)).value;
  if (answer.type !== 'found') return <Unanswered answer={answer} />;
  const { leases, more } = answer.value;
  if (leases.length === 0) return <p class="quiet-text">No keys expire: there are no leases.</p>;
  return (
    <>
      <ul class="leases">
        {leases.map(({ id, keys, moreKeys, remainingSeconds, grantedSeconds }) => (
          <li key={id}>
            <span class="key">
              {keys.join(', ') || 'no keys'}
              {moreKeys > 0 && ` and ${grouped(moreKeys)} more`}
            </span>
            <small>
              {grouped(remainingSeconds)} of {grouped(grantedSeconds)} s left
            </small>
            <progress value={remainingSeconds} max={grantedSeconds} aria-label={`Time left of lease ${id}`} />
          </li>
        ))}
      </ul>
      {more > 0 && <p class="quiet-text">And {grouped(more)} more.</p>}
    </>
  );
}
