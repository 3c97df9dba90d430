/** The Load view: how retries amplify a short outage, and what jitter and bulkheads do. */
import type { View } from '../../page/views.ts';
import { PauseRun } from '../controls/pause-run.tsx';
import { formatExperiment, parseExperiment } from './experiments.ts';
import { DEFAULT_SETTINGS, formatSettings, parseCursorMs, parseSettings } from './settings.ts';
import { LoadSidebar } from './sidebar.tsx';
import { Stage } from './stage.tsx';
import './load.css';

export const view: View = { Sidebar: LoadSidebar, Stage, Footer: PauseRun, canReadState };

/** The parsers skip or clamp what they cannot read, so such a part is missing when their result is formatted. */
function canReadState(viewState: string): boolean {
  const experiment = parseExperiment(viewState);
  const settings = parseSettings(viewState);
  if (experiment === null && settings === DEFAULT_SETTINGS) return false;
  const formatted =
    experiment === null ? `${formatSettings(settings)}.t${parseCursorMs(viewState)}` : formatExperiment(experiment);
  return viewState.split('.').every((part) => formatted.split('.').includes(part));
}
