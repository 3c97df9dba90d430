/** The Load view: how retries amplify a short outage, and what jitter and bulkheads do. */
import type { View } from '../../page/views.ts';
import { PauseRun } from '../controls/pause-run.tsx';
import { Stage } from './stage.tsx';
import { SidePanel } from './words.tsx';
import './load.css';

export const view: View = { Sidebar: SidePanel, Stage, Footer: PauseRun };
