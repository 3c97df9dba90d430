import type { JSX } from 'preact';
import { useEffect } from 'preact/hooks';
import type { ViewProps } from '../../page/views.ts';
import { Slider, Switch } from '../controls/controls.tsx';
import { HerdControls, ShopControls } from './experiment-controls.tsx';
import { type Experiment, formatExperiment, parseExperiment, runExperiment } from './experiments.ts';
import { fleetResult, requestSimulation } from './fleet.ts';
import { formatSettings, LOAD_RANGE, OUTAGE_RANGE, parseSettings, type Settings } from './settings.ts';
import { formatCount } from './shapes.ts';
import { describeOutage, type Story } from './story.ts';

/** The view's experiments, each with the prefix of its view state. */
const TABS = [
  ['', 'Retry storm'],
  ['herd', 'Jitter'],
  ['shop', 'Bulkhead'],
] as const;

export function Words({ run }: ViewProps): JSX.Element {
  const experiment = parseExperiment(run.viewState.value);
  return (
    <>
      <div class="experiments" role="group" aria-label="Experiment">
        {TABS.map(([viewState, name]) => {
          const isShown = viewState === (experiment?.type ?? '');
          return (
            <button
              key={name}
              type="button"
              aria-pressed={isShown}
              onClick={() => isShown || (run.viewState.value = viewState)}
            >
              {name}
            </button>
          );
        })}
      </div>
      {experiment === null ? <OutageWords run={run} /> : <ExperimentWords run={run} experiment={experiment} />}
    </>
  );
}

function ExperimentWords({ run, experiment }: ViewProps & { readonly experiment: Experiment }): JSX.Element {
  const change = (settings: Experiment): void => {
    run.viewState.value = formatExperiment(settings);
  };
  return (
    <>
      <Caption story={runExperiment(experiment).story} />
      <div class="acts settings">
        {experiment.type === 'herd' ? (
          <HerdControls settings={experiment} onChange={change} />
        ) : (
          <ShopControls settings={experiment} onChange={change} />
        )}
      </div>
    </>
  );
}

function OutageWords({ run }: ViewProps): JSX.Element {
  const text = run.viewState.value;
  const settings = parseSettings(text);
  useEffect(() => requestSimulation(settings), [text]);
  const change = (part: Partial<Settings>): void => {
    run.viewState.value = formatSettings({ ...settings, ...part });
  };
  const { retries, budget, breaker, load, outageS } = settings;
  return (
    <>
      <Caption story={fleetResult.value && describeOutage(fleetResult.value.samples, fleetResult.value.settings)} />
      <div class="acts settings">
        <div>
          <Switch
            label="Retries"
            detail="Each call is tried up to four times."
            shortcut="R"
            isOn={retries}
            onChange={(isOn) => change({ retries: isOn })}
          />
          <Switch
            label="Budget"
            detail={retries ? 'At most one retry per ten calls.' : 'Has no effect without retries.'}
            shortcut="B"
            isOn={budget}
            onChange={(isOn) => change({ budget: isOn })}
          />
          <Switch
            label="Breaker"
            detail="Sends nothing while half of the calls fail."
            shortcut="C"
            isOn={breaker}
            onChange={(isOn) => change({ breaker: isOn })}
          />
        </div>
        <Slider
          label="New calls"
          {...LOAD_RANGE}
          value={load}
          text={`${formatCount(load)} a second`}
          onChange={(value) => change({ load: value })}
        />
        <Slider
          label="Outage"
          {...OUTAGE_RANGE}
          value={outageS}
          text={outageS === 1 ? '1 second' : `${outageS} seconds`}
          onChange={(value) => change({ outageS: value })}
        />
      </div>
    </>
  );
}

function Caption({ story }: { readonly story: Story | null }): JSX.Element {
  if (story === null) return <div class="caption" />;
  return (
    <div class="caption" aria-live="polite">
      <h1 class={story.isBroken ? 'broken' : ''}>{story.headline}</h1>
      <p class="more">{story.detail}</p>
    </div>
  );
}
