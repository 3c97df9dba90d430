import { cluster } from '@polder/core/simulation';

const simulation = cluster(5, { seed: 1 });

function runAndWrite(event: string) {
  simulation.run('5s'); // Throws if any step violates one of Raft's invariants.
  const leader = simulation.leader();
  const { revision } = simulation.put(leader, 'last event', event);
  console.log(`${event}: member ${leader} appends revision ${revision}`);

  const roles = simulation.status().map((status) => status?.role ?? 'down');
  console.log(`  ${roles.join(', ')}`);
}

runAndWrite('start');

const [left, right] = simulation.partitionRandomly();
runAndWrite(`partition ${left} | ${right}`);

simulation.heal();
runAndWrite('heal');

const victim = simulation.leader();
simulation.crash(victim);
runAndWrite(`crash ${victim}`);

simulation.restart(victim);
const { entry } = simulation.get(victim, 'last event');
console.log(`member ${victim} restarts, and reads "${entry?.text}"`);

for (let round = 1; round <= 4; round++) {
  simulation.heal();
  const [some, others] = simulation.partitionRandomly();
  const [crashed = 1] = round % 2 === 0 ? some : others;
  simulation.crash(crashed);
  simulation.run('5s');
  const roles = simulation.status().map((status) => status?.role ?? 'down');
  console.log(`round ${round}, ${some} | ${others}: ${roles.join(', ')}`);
  simulation.restart(crashed);
}
