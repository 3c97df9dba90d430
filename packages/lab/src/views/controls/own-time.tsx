import { useSignalEffect } from '@preact/signals';
import { useEffect, useRef } from 'preact/hooks';
import type { ViewProps } from '../../page/views.ts';

/**
 * Stands for the strip in views that show something else than the run, and pauses the run. It plays on when people
 * leave the view.
 */
export function OwnTime({ run }: ViewProps): null {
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
