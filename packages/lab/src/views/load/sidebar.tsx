import type { JSX } from 'preact';
import { useEffect } from 'preact/hooks';
import type { ViewProps } from '../../page/views.ts';
import { Slider, Switch } from '../controls/controls.tsx';
import { formatCount } from '../format-numbers.ts';
import { type CaptionText, describeOutage } from './caption.ts';
import { HerdControls, ShopControls } from './experiment-controls.tsx';
import { type Experiment, formatExperiment, parseExperiment, runExperiment } from './experiments.ts';
import { fleetResult, isResultOutdated, requestSimulation } from './fleet.ts';
import { formatViewState, LOAD_RANGE, OUTAGE_RANGE, parseCursorMs, parseSettings, type Settings } from './settings.ts';

/** One tab per experiment, as a pair of view state prefix and label. */
const TABS = [
  ['', 'Retry storm'],
  ['herd', 'Jitter'],
  ['shop', 'Bulkhead'],
] as const;

/** The view state with which the user left each tab. */
const viewStatesByTab = new Map<string, string>();

const SIMULATING: CaptionText = { headline: 'Simulating these settings …', detail: '', isFailure: false };

export function LoadSidebar({ run }: ViewProps): JSX.Element {
  const experiment = parseExperiment(run.viewState.value);
  const shownTab = experiment?.type ?? '';
  const openTab = (tab: string): void => {
    viewStatesByTab.set(shownTab, run.viewState.value);
    run.viewState.value = viewStatesByTab.get(tab) ?? tab;
  };
  return (
    <>
      <div class="experiments" role="group" aria-label="Experiment">
        {TABS.map(([tab, name]) => (
          <button key={name} type="button" aria-pressed={tab === shownTab} onClick={() => openTab(tab)}>
            {name}
          </button>
        ))}
      </div>
      {experiment === null ? <OutagePanel run={run} /> : <ExperimentPanel run={run} experiment={experiment} />}
    </>
  );
}

function ExperimentPanel({ run, experiment }: ViewProps & { readonly experiment: Experiment }): JSX.Element {
  const updateSettings = (settings: Experiment): void => {
    run.viewState.value = formatExperiment(settings);
  };
  return (
    <>
      <Caption caption={runExperiment(experiment).summary} />
      <div class="acts settings">
        {experiment.type === 'herd' ? (
          <HerdControls settings={experiment} onChange={updateSettings} />
        ) : (
          <ShopControls settings={experiment} onChange={updateSettings} />
        )}
      </div>
    </>
  );
}

function OutagePanel({ run }: ViewProps): JSX.Element {
  const viewState = run.viewState.value;
  const settings = parseSettings(viewState);
  useEffect(() => requestSimulation(settings), [viewState]);
  const updateSettings = (changes: Partial<Settings>): void => {
    run.viewState.value = formatViewState({ ...settings, ...changes }, parseCursorMs(viewState));
  };
  const { retries, budget, breaker, load, outageSeconds } = settings;
  return (
    <>
      <Caption
        caption={isResultOutdated(settings) ? SIMULATING : describeOutage(fleetResult.value?.samples ?? [], settings)}
      />
      <div class="acts settings">
        <div>
          <Switch
            label="Retries"
            description="Each call is tried up to four times."
            shortcut="R"
            isOn={retries}
            onChange={(isOn) => updateSettings({ retries: isOn })}
          />
          <Switch
            label="Budget"
            description={
              retries ? 'Ten calls earn one retry. A caller saves up three.' : 'Has no effect without retries.'
            }
            shortcut="B"
            isOn={budget}
            onChange={(isOn) => updateSettings({ budget: isOn })}
          />
          <Switch
            label="Breaker"
            description="Sends nothing while half of the calls fail."
            shortcut="C"
            isOn={breaker}
            onChange={(isOn) => updateSettings({ breaker: isOn })}
          />
        </div>
        <Slider
          label="New calls"
          {...LOAD_RANGE}
          value={load}
          valueText={`${formatCount(load)} a second`}
          onChange={(value) => updateSettings({ load: value })}
        />
        <Slider
          label="Outage"
          {...OUTAGE_RANGE}
          value={outageSeconds}
          valueText={outageSeconds === 1 ? '1 second' : `${outageSeconds} seconds`}
          onChange={(value) => updateSettings({ outageSeconds: value })}
        />
      </div>
    </>
  );
}

function Caption({ caption }: { readonly caption: CaptionText }): JSX.Element {
  return (
    <div class="caption" aria-live="polite">
      <h1 class={caption.isFailure ? 'broken' : ''}>{caption.headline}</h1>
      <p class="more">{caption.detail}</p>
    </div>
  );
}
