/** The play, pause and step buttons, with the clock. */
import type { JSX } from 'preact';
import { Icon, PauseIcon } from '../page/icons.tsx';
import type { RunStore } from '../run/store.ts';
import { findNextStepUs } from './steps.ts';

/** Below this typical latency, the clock shows milliseconds instead of seconds. */
const LOW_LATENCY_THRESHOLD_US = 2_000;

export function PlaybackControls({ run }: { readonly run: RunStore }): JSX.Element {
  const isPlaying = run.isPlaying.value;
  const showsMilliseconds = (run.recording?.typicalLatencyUs ?? 0) < LOW_LATENCY_THRESHOLD_US;
  const clock = showsMilliseconds
    ? `${(run.atUs.value / 1e3).toFixed(isPlaying ? 1 : 3)} ms`
    : `${(run.atUs.value / 1e6).toFixed(isPlaying ? 2 : 3)} s`;
  const step = (direction: 1 | -1, importantOnly: boolean): void => {
    const { recording } = run;
    run.pause();
    if (recording !== null) run.seek(findNextStepUs(recording, run.atUs.value, direction, importantOnly));
  };
  return (
    <div class="transport">
      <button
        type="button"
        class="round"
        aria-keyshortcuts="Space"
        aria-label={isPlaying ? 'Pause' : 'Play'}
        onClick={() => (isPlaying ? run.pause() : run.play())}
      >
        <PauseIcon isPlaying={isPlaying} />
      </button>
      <StepButton
        icon="leftMost"
        label="Previous important event"
        shortcut="Shift+ArrowLeft"
        isHidden={isPlaying}
        onClick={() => step(-1, true)}
      />
      <StepButton
        icon="left"
        label="Previous event"
        shortcut="ArrowLeft"
        isHidden={isPlaying}
        onClick={() => step(-1, false)}
      />
      <StepButton
        icon="right"
        label="Next event"
        shortcut="ArrowRight"
        isHidden={isPlaying}
        onClick={() => step(1, false)}
      />
      <StepButton
        icon="rightMost"
        label="Next important event"
        shortcut="Shift+ArrowRight"
        isHidden={isPlaying}
        onClick={() => step(1, true)}
      />
      <span class="clock">
        {clock}
        {isPlaying && <small> in slow motion</small>}
      </span>
      <button
        type="button"
        class={`text fork${isPlaying ? ' quiet' : ''}`}
        aria-keyshortcuts="F"
        title="Keep this run, and try something else from here"
        onClick={() => run.fork()}
      >
        <Icon name="fork" />
        <span>What if…</span>
        <kbd aria-hidden="true">F</kbd>
      </button>
    </div>
  );
}

interface StepButtonProps {
  readonly icon: 'left' | 'right' | 'leftMost' | 'rightMost';
  readonly label: string;
  readonly shortcut: string;
  readonly isHidden: boolean;
  readonly onClick: () => void;
}

function StepButton({ icon, label, shortcut, isHidden, onClick }: StepButtonProps): JSX.Element {
  return (
    <button
      type="button"
      class={`round quiet step${isHidden ? ' unseen' : ''}`}
      aria-label={label}
      aria-keyshortcuts={shortcut}
      onClick={onClick}
    >
      <Icon name={icon} />
    </button>
  );
}
