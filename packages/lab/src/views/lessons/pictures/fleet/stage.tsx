import type { JSX } from 'preact';
import { useSize } from '../../../../page/size.ts';
import { Chart } from '../../../load/chart.tsx';
import type { Stage } from '../pictures.ts';
import type { Frame } from './recording.ts';
import '../../../load/load.css';

export const stage: Stage<'fleet'> = { Picture, frameMs: 50 };

/**
 * The maximum of the chart's y-axis. It is the same in all lesson steps, so that the scale does not reveal the answer
 * to a step's question.
 */
const MAX_REQUEST_RATE = 5_000;

function Picture({ frame }: { readonly frame: Frame }): JSX.Element {
  const { elementRef, size } = useSize();
  return (
    <div class="picture curves" ref={elementRef}>
      {size.value.width > 0 && (
        <Chart {...frame} {...size.value} maxRequestRate={MAX_REQUEST_RATE} previousRunLabel="in time, previous run" />
      )}
    </div>
  );
}
