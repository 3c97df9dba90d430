/** Loads and animates a lesson's custom picture. */
import type { JSX } from 'preact';
import { useEffect, useState } from 'preact/hooks';
import { reportLoadFailure } from '../../../page/load-failure.ts';
import type { PicturePosition } from '../position.ts';
import { advanceFrame, createPicturePlayer, currentFrame } from './playback.ts';
import { STAGE_LOADERS } from './stages.ts';

interface LoadedStage {
  /** The frame type is erased, because the worker always computes frames of this picture's type. */
  readonly Picture: (props: { readonly frame: never }) => JSX.Element;
  readonly frameMs: number;
}

export interface PictureStageProps {
  readonly position: PicturePosition;
  readonly viewState: string;
}

/** With `prefers-reduced-motion`, an animation skips to its end if its frame duration is below this threshold. */
const FAST_FRAME_MS = 300;

export function PictureStage({ position, viewState }: PictureStageProps): JSX.Element | null {
  const { picture } = position.lesson;
  const [stage, setStage] = useState<LoadedStage | null>(null);
  useEffect(() => void STAGE_LOADERS[picture]().then(setStage, reportLoadFailure), [picture]);
  const frame = currentFrame(position);
  const { isPlaying } = createPicturePlayer(position);
  const frameMs = stage?.frameMs ?? 0;
  useEffect(() => {
    if (!isPlaying || frameMs === 0) return;
    const skipToEnd = frameMs < FAST_FRAME_MS && matchMedia('(prefers-reduced-motion: reduce)').matches;
    const timer = setInterval(() => advanceFrame(viewState, position, skipToEnd), frameMs);
    return () => clearInterval(timer);
  }, [isPlaying, frameMs, viewState]);
  if (stage === null || frame === null) return null;
  return <stage.Picture frame={frame as never} />;
}
