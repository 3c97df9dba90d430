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
        <SeedGrid key={search.test.title} search={search} />
      ))}
      {timeline !== null && <Timelines timeline={timeline} />}
    </div>
  );
}

function SeedGrid({ search: { test, seedCount, failedBySeed } }: { readonly search: Search }): JSX.Element {
  const failures = failedBySeed.filter(Boolean).length;
  return (
    <div class="seed-grid">
      <p class="heading">
        <b>{test.title}</b>
        <span class={failures > 0 ? 'ended broken' : failedBySeed.length === seedCount ? 'ended' : ''}>
          {failures} of {failedBySeed.length} runs fail
        </span>
      </p>
      <ol aria-hidden="true">
        {Array.from({ length: seedCount }, (_, i) => (
          <li key={i} class={failedBySeed[i] === undefined ? '' : failedBySeed[i] ? 'lost' : 'kept'}>
            {i + 1}
            {failedBySeed[i] !== undefined && <Icon name={failedBySeed[i] ? 'drop' : 'done'} />}
          </li>
        ))}
      </ol>
    </div>
  );
}
