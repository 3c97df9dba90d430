import { useSignalEffect } from '@preact/signals';
import { useEffect, useRef } from 'preact/hooks';
import type { ViewProps } from '../../page/views.ts';

/** Replaces the timeline in views that do not show the page's run. Pauses that run until the user leaves the view. */
export function PauseRun({ run }: ViewProps): null {
  const wasPlaying = useRef(false);
  useSignalEffect(() => {
    if (!run.isPlaying.value) return;
    wasPlaying.current = true;
    run.pause();
  });
  useEffect(
    () => () => {
      if (wasPlaying.current) run.play();
    },
    [],
  );
  return null;
}
