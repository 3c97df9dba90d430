import type { JSX } from 'preact';
import { Replicas } from '../../../levels/replicas.tsx';
import type { Stage } from '../pictures.ts';
import type { Frame } from './recording.ts';
import '../../../levels/levels.css';

export const stage: Stage<'registers'> = { Picture, frameMs: 1_200 };

function Picture({ frame }: { readonly frame: Frame }): JSX.Element {
  return (
    <div class="picture registers">
      <Replicas {...frame} isReadOnly />
    </div>
  );
}
