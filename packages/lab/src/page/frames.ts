import { useEffect } from 'preact/hooks';
import type { RunStore } from '../run/store.ts';
import { findNextStepUs } from '../strip/steps.ts';

/** With `prefers-reduced-motion`, the run advances in discrete steps at this interval. */
const STEP_MS = 900;

/** Advances playback on each animation frame. */
export function usePlaybackLoop(run: RunStore, isSuspended: boolean): void {
  useEffect(() => {
    if (isSuspended) return;
    const reducedMotion = matchMedia('(prefers-reduced-motion: reduce)');
    let lastFrameMs = performance.now();
    let frameId = requestAnimationFrame(function onFrame(now) {
      frameId = requestAnimationFrame(onFrame);
      if (reducedMotion.matches && now - lastFrameMs < STEP_MS) return;
      if (reducedMotion.matches) stepForward(run);
      else run.tick(Math.min(0.1, (now - lastFrameMs) / 1_000));
      lastFrameMs = now;
    });
    return () => cancelAnimationFrame(frameId);
  }, [isSuspended]);
}

function stepForward(run: RunStore): void {
  const { recording } = run;
  if (recording === null || !run.isPlaying.peek()) return;
  // Messages that were sent together arrive close together, and count as one step.
  run.advance(findNextStepUs(recording, run.atUs.peek() + recording.typicalLatencyUs / 3, 1, false), STEP_MS / 1_000);
}
