import { reportLoadFailure } from '../../page/load-failure.ts';

/** Tells the user if a view's worker fails. `forget` must make the view start a new worker for its next request. */
export function watchWorker(worker: Worker, forget: () => void): void {
  worker.addEventListener('error', (event) => {
    event.preventDefault();
    worker.terminate();
    forget();
    reportLoadFailure();
  });
}
