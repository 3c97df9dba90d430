/** Switches and sliders for the views with adjustable settings. */
import type { JSX } from 'preact';
import './controls.css';

export interface SwitchProps {
  readonly label: string;
  readonly description: string;
  readonly shortcut: string;
  readonly isOn: boolean;
  readonly onChange: (isOn: boolean) => void;
}

export function Switch({ label, description, shortcut, isOn, onChange }: SwitchProps): JSX.Element {
  return (
    <button
      type="button"
      role="switch"
      class="toggle"
      aria-checked={isOn}
      aria-keyshortcuts={shortcut}
      onClick={() => onChange(!isOn)}
    >
      <i class="track" />
      <span>
        {label}
        <small>{description}</small>
      </span>
      <kbd aria-hidden="true">{shortcut}</kbd>
    </button>
  );
}

export interface SliderProps {
  readonly label: string;
  readonly value: number;
  readonly min: number;
  readonly max: number;
  readonly step?: number;
  /** The value formatted for display, with its unit. */
  readonly valueText: string;
  readonly onChange: (value: number) => void;
}

export function Slider({ label, value, min, max, step = 1, valueText, onChange }: SliderProps): JSX.Element {
  return (
    <label class="slider">
      <span>{label}</span>
      <span class="value" aria-hidden="true">
        {valueText}
      </span>
      <input
        type="range"
        min={min}
        max={max}
        step={step}
        value={value}
        aria-valuetext={valueText}
        onInput={({ currentTarget }) => onChange(currentTarget.valueAsNumber)}
      />
    </label>
  );
}
