import type { JSX } from 'preact';
import { Slider, Switch } from '../controls/controls.tsx';
import { type Experiment, type HerdExperiment, LIMIT_RANGE, type ShopExperiment, WORKERS } from './experiments.ts';

interface ControlsProps<Settings extends Experiment> {
  readonly settings: Settings;
  readonly onChange: (settings: Settings) => void;
}

export function HerdControls({ settings, onChange }: ControlsProps<HerdExperiment>): JSX.Element {
  return (
    <div>
      <Switch
        label="Back-off"
        description="The wait doubles: 1, 2, 4, then 8 seconds."
        shortcut="B"
        isOn={settings.backoff}
        onChange={(backoff) => onChange({ ...settings, backoff })}
      />
      <Switch
        label="Jitter"
        description="Each client waits a random fraction of that time."
        shortcut="J"
        isOn={settings.jitter}
        onChange={(jitter) => onChange({ ...settings, jitter })}
      />
    </div>
  );
}

export function ShopControls({ settings, onChange }: ControlsProps<ShopExperiment>): JSX.Element {
  return (
    <>
      <div>
        <Switch
          label="Bulkhead"
          description="Limits how many workers can wait on the reviews service."
          shortcut="B"
          isOn={settings.bulkhead}
          onChange={(bulkhead) => onChange({ ...settings, bulkhead })}
        />
        <Switch
          label="Busy day"
          description="Nothing hangs, but the reviews service gets many requests."
          shortcut="D"
          isOn={settings.hasLoadSpike}
          onChange={(hasLoadSpike) => onChange({ ...settings, hasLoadSpike })}
        />
      </div>
      <Slider
        label="Bulkhead limit"
        {...LIMIT_RANGE}
        value={settings.limit}
        valueText={`${settings.limit} of ${WORKERS} workers`}
        onChange={(limit) => onChange({ ...settings, bulkhead: true, limit })}
      />
    </>
  );
}
