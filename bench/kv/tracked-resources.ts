/** Tracks what a benchmark has started, so that no process outlives it. */

interface Stoppable {
  /** Shuts down gracefully. */
  stop(): Promise<void>;
  /**
   * Terminates synchronously when a run is interrupted. A `ProcessCluster` does not need this, because it kills its
   * members when this process exits.
   */
  kill?(): void;
}

const trackedResources = new Set<Stoppable>();

export function track(resource: Stoppable): void {
  trackedResources.add(resource);
}

export function untrack(resource: Stoppable): void {
  trackedResources.delete(resource);
}

export async function stopAll(): Promise<void> {
  await Promise.all([...trackedResources].map((each) => each.stop()));
}

export function killAll(): void {
  for (const each of trackedResources) {
    try {
      each.kill?.();
    } catch (error) {
      console.error(error);
    }
  }
}
