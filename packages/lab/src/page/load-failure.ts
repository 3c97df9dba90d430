/**
 * Recovers from a script that could not be loaded. A browser may remember a failed import until the page is reloaded,
 * so the page reloads once its server is back. Links restore the views.
 */
import { signal } from '@preact/signals';

const RETRY_MS = 1_000;

/** The notice for the user, or empty. */
export const loadFailure = signal('');

export function isServerReachable(): Promise<boolean> {
  return fetch(import.meta.url, { method: 'HEAD', cache: 'no-store' }).then(
    ({ status }) => status < 500,
    () => false,
  );
}

export function reportLoadFailure(): void {
  void isServerReachable().then((isReachable) => {
    // Reloading by itself would never end if a running server lacks the script.
    const advice = isReachable ? 'Reload the page.' : 'The page reloads when its server is back.';
    loadFailure.value = `A part of the lab could not be loaded. ${advice}`;
    if (!isReachable) reloadWhenReachable();
  });
}

function reloadWhenReachable(): void {
  setTimeout(async () => ((await isServerReachable()) ? location.reload() : reloadWhenReachable()), RETRY_MS);
}
