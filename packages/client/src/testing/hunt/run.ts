import { election, lock, registry, transact, value, type Workload, watch } from './workloads.ts';
import { type BugInjection, InvariantViolation, World } from './world.ts';

/** How long each seed has faults. */
const FAULTS_MS = 20_000;
/** After the last fault, every program must end within this time. */
const END_MS = 600_000;

const WORKLOADS: Readonly<Record<string, Workload>> = { lock, election, registry, value, transact, watch };
/**
 * Each seed runs this many workloads, chosen at random. That is faster than all, and no recipe masks another one's bug.
 */
const WORKLOADS_PER_SEED = 2;

export interface Outcome {
  readonly hash: string;
  /** Null if every invariant held. */
  readonly violation: { readonly invariant: string; readonly message: string } | null;
}

/** Runs the recipes of one seed. The same seed gives the same hash. */
export async function runSeed(seed: number, sabotage: BugInjection = {}): Promise<Outcome> {
  const world = new World(seed, sabotage);
  const open = new Set(Object.keys(WORKLOADS));
  while (open.size > WORKLOADS_PER_SEED) open.delete([...open][Math.floor(world.randomBelow(open.size))] as string);
  const work = [...open].map(async (name) => {
    await WORKLOADS[name]?.(world);
    open.delete(name);
  });
  const end = async (): Promise<void> => {
    await world.clock.sleep(FAULTS_MS);
    world.endFaults();
    await world.clock.sleep(END_MS);
    world.violate(
      'Liveness',
      `without faults for ${END_MS / 60_000} minutes, these still wait: ${[...open].join(', ')}`,
    );
  };
  void end();
  try {
    await Promise.race([Promise.all(work), world.violation]);
    return { hash: world.hash, violation: null };
  } catch (error) {
    const invariant = error instanceof InvariantViolation ? error.invariant : 'No unexpected error';
    const message = error instanceof InvariantViolation ? error.message : ((error as Error).stack ?? String(error));
    return { hash: world.hash, violation: { invariant, message } };
  } finally {
    world.clock.stop();
  }
}
