import type { JSX } from 'preact';
import { useSize } from '../../page/size.ts';
import type { ViewProps } from '../../page/views.ts';
import { Timelines } from '../lessons/pictures/timeline/stage.tsx';
import { Chart } from './chart.tsx';
import { parseExperiment, runExperiment } from './experiments.ts';
import { fleetResult, isResultOutdated } from './fleet.ts';
import { formatViewState, parseCursorMs, parseSettings } from './settings.ts';

export function Stage({ run }: ViewProps): JSX.Element {
  const experiment = parseExperiment(run.viewState.value);
  if (experiment === null) return <OutageStage run={run} />;
  return (
    <div class="picture timelines">
      <Timelines timeline={runExperiment(experiment).timeline} />
    </div>
  );
}

function OutageStage({ run: { viewState } }: ViewProps): JSX.Element {
  const { elementRef, size } = useSize();
  return (
    <div class="curves" aria-busy={isResultOutdated(parseSettings(viewState.value))} ref={elementRef}>
      {fleetResult.value !== null && size.value.width > 0 && (
        <Chart
          {...fleetResult.value}
          {...size.value}
          atMs={parseCursorMs(viewState.value)}
          previousRunLabel="in time, previous settings"
          onTimeChange={(ms) => (viewState.value = formatViewState(parseSettings(viewState.value), ms))}
        />
      )}
    </div>
  );
}
