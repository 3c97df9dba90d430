/** Runs the programs of docs/start/fundamentals.md: all of them, or those named on the command line. */
const PROGRAMS = new Map([
  ['cap', 'CAP: consistency levels during a partition'],
  ['raft', 'Consensus: elect, replicate, kill the leader'],
  ['vector-clocks', 'Vector clocks: tick, merge, compare'],
  ['event-log', 'An event log: causal history and concurrent events'],
  ['breaker', 'A circuit breaker, a bulkhead and a fallback'],
  ['retry', 'Retry with exponential backoff and jitter'],
  ['simulator', 'The simulator: random partitions, a crash and a recovery'],
]);

const requestedNames = process.argv.slice(2);
const unknownName = requestedNames.find((name) => !PROGRAMS.has(name));
if (unknownName === undefined) {
  for (const name of requestedNames.length > 0 ? requestedNames : PROGRAMS.keys()) {
    console.log(`# ${PROGRAMS.get(name)} (examples/fundamentals/${name}.ts)`);
    await import(`./${name}.ts`);
    console.log();
  }
} else {
  const isHelp = unknownName === '--help' || unknownName === '-h';
  if (!isHelp) console.error(`Unknown program "${unknownName}".`);
  const list = [...PROGRAMS].map(([name, title]) => `  ${name.padEnd(15)}${title}`);
  console[isHelp ? 'log' : 'error'](['Usage: npm run fundamentals -- [NAME...]', ...list].join('\n'));
  process.exitCode = isHelp ? 0 : 2;
}
