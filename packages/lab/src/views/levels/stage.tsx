import type { JSX } from 'preact';
import type { ViewProps } from '../../page/views.ts';
import { addAction } from './client.ts';
import { shownSnapshot } from './playback.ts';
import { QuorumView } from './quorum-view.tsx';
import { Replicas } from './replicas.tsx';

export function Stage({ run }: ViewProps): JSX.Element {
  return (
    <div class="levels-stage">
      <Replicas snapshot={shownSnapshot.value} onPartition={(left) => addAction(run, { type: 'cut', left })} />
      <QuorumView run={run} />
    </div>
  );
}
