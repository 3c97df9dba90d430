import { signal } from '@preact/signals';
import type { JSX } from 'preact';
import { useSize } from '../../page/size.ts';
import type { ViewProps } from '../../page/views.ts';
import { Timelines } from '../lessons/pictures/timeline/stage.tsx';
import { Chart } from './chart.tsx';
import { parseExperiment, runExperiment } from './experiments.ts';
import { fleetResult } from './fleet.ts';

/** The time whose values the chart's legend shows. The default is well after the outage. */
const selectedTimeMs = signal(40_000);

export function Stage({ run }: ViewProps): JSX.Element {
  const experiment = parseExperiment(run.viewState.value);
  if (experiment === null) return <OutageStage />;
  return (
    <div class="picture timelines">
      <Timelines timeline={runExperiment(experiment).timeline} />
    </div>
  );
}

function OutageStage(): JSX.Element {
  const { elementRef, size } = useSize();
  return (
    <div class="curves" ref={elementRef}>
      {fleetResult.value !== null && size.value.width > 0 && (
        <Chart
          {...fleetResult.value}
          {...size.value}
          atMs={selectedTimeMs.value}
          previousRunLabel="on time, previous settings"
          onTimeChange={(ms) => (selectedTimeMs.value = ms)}
        />
      )}
    </div>
  );
}
