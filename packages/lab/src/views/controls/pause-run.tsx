import { useSignalEffect } from '@preact/signals';
import { useEffect, useRef } from 'preact/hooks';
import type { ViewProps } from '../../page/views.ts';
import type { Plan } from '../../run/messages.ts';

/**
 * Pauses the page's main simulation while mounted. Views that do not show that simulation render this component instead
 * of the timeline.
 */
export function PauseRun({ run }: ViewProps): null {
  const pausedPlan = useRef<Plan | null>(null);
  useSignalEffect(() => {
    if (!run.isPlaying.value) return;
    pausedPlan.current = run.plan;
    run.pause();
  });
  useEffect(
    () => () => {
      // The next view may have opened another run.
      if (pausedPlan.current === run.plan) run.play();
    },
    [],
  );
  return null;
}
