/** Tracks what a benchmark has started, so that no process outlives it. */

interface Running {
  /** Shuts down gracefully. */
  stop(): Promise<void>;
  /**
   * Terminates synchronously when a run is interrupted. A `ProcessCluster` does not need this, because it kills its
   * members when this process exits.
   */
  kill?(): void;
}

const running = new Set<Running>();

export function track(started: Running): void {
  running.add(started);
}

export function untrack(ended: Running): void {
  running.delete(ended);
}

export async function stopAll(): Promise<void> {
  await Promise.all([...running].map((each) => each.stop()));
}

export function killAll(): void {
  for (const each of running) {
    try {
      each.kill?.();
    } catch (error) {
      console.error(error);
    }
  }
}
