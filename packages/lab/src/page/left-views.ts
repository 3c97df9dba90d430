/** Remembers how the user has left each view. The tab keeps this across a reload, or a visit to the manual. */
import { readStored, writeStored } from '../run/local-storage.ts';

export interface LeftView {
  readonly link: string;
  readonly isPlaying: boolean;
  /** False if the run came from somebody's link, and the user has not changed it. */
  readonly isOwnRun: boolean;
}

const STORAGE_KEY = 'polder-views';

/** By the ID of the view. */
export const leftViews = JSON.parse(readStored(STORAGE_KEY, 'sessionStorage') ?? '{}') as Record<string, LeftView>;

export function rememberView(id: string, view: LeftView): void {
  leftViews[id] = view;
  writeStored(STORAGE_KEY, JSON.stringify(leftViews), 'sessionStorage');
}
