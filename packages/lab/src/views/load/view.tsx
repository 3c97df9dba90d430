/** The Load view: how retries amplify a short outage, and what jitter and bulkheads do. */
import type { View } from '../../page/views.ts';
import { PauseRun } from '../controls/pause-run.tsx';
import { LoadSidebar } from './sidebar.tsx';
import { Stage } from './stage.tsx';
import './load.css';

export const view: View = { Sidebar: LoadSidebar, Stage, Footer: PauseRun };
