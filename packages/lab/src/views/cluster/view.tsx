/** The Cluster view: a running cluster into which the user can inject faults. */
import type { View } from '../../page/views.ts';
import { Stage } from './stage.tsx';
import { Sidebar } from './words.tsx';

export const view: View = { Sidebar, Stage };
