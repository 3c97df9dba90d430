/** The Cluster view: a running cluster into which the user can inject faults. */
import type { View } from '../../page/views.ts';
import { Sidebar } from './sidebar.tsx';
import { Stage } from './stage.tsx';

export const view: View = { Sidebar, Stage };
