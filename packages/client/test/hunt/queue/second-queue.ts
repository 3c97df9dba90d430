/** A second queue in each worker's process. Its sound jobs must survive a poison job of the first queue (Q10). */
import { withRecipes } from '../../../src/connect/with-recipes.ts';
import { embeddedStore } from '../../../src/transport/in-process/in-process.ts';
import type { Model, ModelWorker } from './model.ts';
import type { Simulation } from './simulation.ts';

const NAME = 'second';

export async function workOnSecondQueue(simulation: Simulation, model: Model, { process }: ModelWorker): Promise<void> {
  const { attempts, ttlMs, faults } = simulation.settings;
  const { host, clock } = process;
  const diesOnlyOfPoison = faults.length === 0 && !simulation.hasFeature('kills') && !simulation.hasFeature('closes');
  const jobMs = ttlMs + 2_000;
  if (model.workers.length === 1) await simulation.observer.store.queue(NAME).addAll([{ value: 1 }, { value: 2 }]);
  // A store of its own keeps its lease out of the process's list.
  await withRecipes(embeddedStore(host, { clock }), clock)
    .queue(NAME)
    .work(
      ({ attempt }) => {
        simulation.log(`${process.name} starts a job of the second queue, attempt ${attempt}`);
        // Suspects of the first queue may have to wait for this one.
        if (attempt > 1) model.extendGracePeriod(jobMs);
        return clock.sleep(jobMs);
      },
      {
        concurrency: 2,
        attempts,
        ttl: `${ttlMs}ms`,
        onEnd({ outcome }) {
          if (outcome === 'failed' && diesOnlyOfPoison && attempts > 2)
            simulation.reportViolation('Q10', 'A poison job has dead-lettered a sound job of another queue.');
        },
      },
    );
}
