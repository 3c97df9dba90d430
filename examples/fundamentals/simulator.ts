import { cluster } from '@polder/core/simulation';

const simulation = cluster(5, { seed: 2 });

function printRow(event: string, cells: string[]) {
  console.log([event.padEnd(30), ...cells.map((cell) => cell.padEnd(12))].join(' ').trimEnd());
}

function run(event: string) {
  simulation.run('5s'); // Throws if any step violates one of Raft's invariants.
  const roles = simulation.status().map((status) => status?.role ?? 'down');
  printRow(event, roles);
}

function runAndWrite(event: string) {
  run(event);
  simulation.put(simulation.leader(), 'last event', event);
}

printRow('event', ['member 1', 'member 2', 'member 3', 'member 4', 'member 5']);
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

for (let round = 1; round <= 4; round++) {
  simulation.heal();
  const [some, others] = simulation.partitionRandomly();
  const [crashed = 1] = round % 2 === 0 ? some : others;
  simulation.crash(crashed);
  run(`partition ${some} | ${others}, crash ${crashed}`);
  simulation.restart(crashed);
}

console.log(`\nAfter its first restart, member ${victim} read the write that it had missed: "${entry?.text}".`);
