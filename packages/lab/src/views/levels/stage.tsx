import type { JSX } from 'preact';
import type { ViewProps } from '../../page/views.ts';
import { act } from './client.ts';
import { QuorumView } from './quorum-view.tsx';
import { Replicas } from './replicas.tsx';
import { at, moments } from './show.ts';

export function Stage({ run }: ViewProps): JSX.Element {
  return (
    <div class="levels-stage">
      <Replicas moment={moments.value[at.value]} onCut={(left) => act(run, { type: 'cut', left })} />
      <QuorumView run={run} />
    </div>
  );
}
