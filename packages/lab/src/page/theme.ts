/** The colour theme. It follows the system setting until the user chooses a theme. */
import { signal } from '@preact/signals';
import { readStored, writeStored } from '../run/local-storage.ts';

const STORAGE_KEY = 'polder-theme';

/** Incremented on every theme change, so that canvas views know to reread their colours from the style sheet. */
export const themeVersion = signal(0);

export function initTheme(): void {
  const theme = new URLSearchParams(location.search).get('theme') ?? readStored(STORAGE_KEY);
  if (theme === 'light' || theme === 'dark') document.documentElement.dataset['theme'] = theme;
  matchMedia('(prefers-color-scheme: dark)').addEventListener('change', () => themeVersion.value++);
}

export function switchTheme(): void {
  const { dataset } = document.documentElement;
  const isDark =
    (dataset['theme'] ?? (matchMedia('(prefers-color-scheme: dark)').matches ? 'dark' : 'light')) === 'dark';
  dataset['theme'] = isDark ? 'light' : 'dark';
  themeVersion.value++;
  writeStored(STORAGE_KEY, dataset['theme']);
}
