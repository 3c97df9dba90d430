import { useSignalEffect } from '@preact/signals';
import { useEffect, useRef } from 'preact/hooks';
import type { ViewProps } from '../../page/views.ts';

/**
 * Pauses the page's main simulation while mounted. Views that do not show that simulation render this component instead
 * of the timeline.
 */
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
