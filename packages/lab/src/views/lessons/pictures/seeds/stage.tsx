import type { JSX } from 'preact';
import { Icon } from '../../../../page/icons.tsx';
import type { Stage } from '../pictures.ts';
import { Timelines } from '../timeline/stage.tsx';
import type { Frame, Search } from './recording.ts';
import './seeds.css';

export const stage: Stage<'seeds'> = { Picture, frameMs: 45 };

function Picture({ frame: { searches, timeline } }: { readonly frame: Frame }): JSX.Element {
  return (
    <div class="picture timelines">
      {searches.map((search) => (
        <Seeds key={search.test.title} search={search} />
      ))}
      {timeline !== null && <Timelines timeline={timeline} />}
    </div>
  );
}

function Seeds({ search: { test, seeds, failed } }: { readonly search: Search }): JSX.Element {
  const failures = failed.filter(Boolean).length;
  return (
    <div class="seed-grid">
      <p class="heading">
        <b>{test.title}</b>
        <span class={failures > 0 ? 'ended broken' : failed.length === seeds ? 'ended' : ''}>
          {failures} of {failed.length} runs fail
        </span>
      </p>
      <ol aria-hidden="true">
        {Array.from({ length: seeds }, (_, i) => (
          <li key={i} class={failed[i] === undefined ? '' : failed[i] ? 'lost' : 'kept'}>
            {i + 1}
            {failed[i] !== undefined && <Icon name={failed[i] ? 'drop' : 'done'} />}
          </li>
        ))}
      </ol>
    </div>
  );
}
