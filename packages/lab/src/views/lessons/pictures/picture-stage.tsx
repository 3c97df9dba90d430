/** The picture of a lesson that has its own, and the time in it. */
import type { JSX } from 'preact';
import { useEffect, useState } from 'preact/hooks';
import type { PicturePosition } from '../position.ts';
import { goOn, picturePlayer, presentFrame } from './show.ts';
import { STAGES } from './stages.ts';

interface LoadedStage {
  /** What the worker has made for this picture fits. */
  readonly Picture: (props: { readonly frame: never }) => JSX.Element;
  readonly frameMs: number;
}

export interface PictureStageProps {
  readonly position: PicturePosition;
  readonly viewState: string;
}

/** Faster pictures are not shown frame by frame to people who want no motion. */
const QUICK_MS = 300;

export function PictureStage({ position, viewState }: PictureStageProps): JSX.Element | null {
  const { picture } = position.lesson;
  const [stage, setStage] = useState<LoadedStage | null>(null);
  useEffect(() => void STAGES[picture]().then(setStage), [picture]);
  const frame = presentFrame(position);
  const { isPlaying } = picturePlayer(position);
  const frameMs = stage?.frameMs ?? 0;
  useEffect(() => {
    if (!isPlaying || frameMs === 0) return;
    const isHasty = frameMs < QUICK_MS && matchMedia('(prefers-reduced-motion: reduce)').matches;
    const timer = setInterval(() => goOn(viewState, position, isHasty), frameMs);
    return () => clearInterval(timer);
  }, [isPlaying, frameMs, viewState]);
  if (stage === null || frame === null) return null;
  return <stage.Picture frame={frame as never} />;
}
