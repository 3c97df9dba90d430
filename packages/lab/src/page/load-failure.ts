/**
 * Recovers from a script that could not be loaded. A browser may remember a failed import until the page is reloaded,
 * so the page reloads once its server is back. Links restore the views.
 */
import { signal } from '@preact/signals';

const RETRY_MS = 1_000;

/** The notice for the user, or empty. */
export const loadFailure = signal('');

/** Calls one of the two functions, depending on whether the page's server answers. */
export function probeServer(onReachable: () => void, onUnreachable: () => void): void {
  fetch(import.meta.url, { method: 'HEAD', cache: 'no-store' }).then(
    ({ status }) => (status < 500 ? onReachable() : onUnreachable()),
    onUnreachable,
  );
}

export function reportLoadFailure(): void {
  const report = (advice: string): void => {
    loadFailure.value = `A part of the lab could not be loaded. ${advice}`;
  };
  probeServer(
    // Reloading by itself would never end if a running server lacks the script.
    () => report('Reload the page.'),
    () => {
      report('The page reloads when its server is back.');
      reloadWhenReachable();
    },
  );
}

function reloadWhenReachable(): void {
  setTimeout(() => probeServer(() => location.reload(), reloadWhenReachable), RETRY_MS);
}
