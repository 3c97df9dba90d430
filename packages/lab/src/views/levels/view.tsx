/** The Consistency view: one register, and what each consistency level returns at each replica. */
import type { View } from '../../page/views.ts';
import { PauseRun } from '../controls/pause-run.tsx';
import { canReadState } from './client.ts';
import { LevelsSidebar } from './sidebar.tsx';
import { Stage } from './stage.tsx';
import './levels.css';

export const view: View = { Sidebar: LevelsSidebar, Stage, Footer: PauseRun, canReadState };
