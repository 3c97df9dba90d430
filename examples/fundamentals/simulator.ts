import { cluster, seconds } from '@polder/core/simulation';

const simulation = cluster(5, { seed: 1 });

function runAndReport(event: string) {
  simulation.run(seconds(5)); // Throws if any step violates one of Raft's invariants.
  const states = simulation.status().map((status) => (status ? `${status.role}@${status.term}` : 'down'));
  console.log([event.padEnd(22), ...states.map((state) => state.padEnd(15))].join('').trimEnd());
}

runAndReport('start');
for (let round = 0; round < 2; round++) {
  const [left, right] = simulation.partitionRandomly();
  runAndReport(`partition ${left.join('')} | ${right.join('')}`);
  simulation.heal();
  runAndReport('heal');
}

const leader = simulation.leader();
simulation.crash(leader);
runAndReport(`crash ${leader}`);
simulation.restart(leader);
runAndReport(`restart ${leader}`);
