/** A cluster that the user can watch and break. */
import type { View } from '../../page/views.ts';
import { Stage } from './stage.tsx';
import { Sidebar } from './words.tsx';

export const view: View = { Sidebar, Stage };
