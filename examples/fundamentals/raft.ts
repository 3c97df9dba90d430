import { startCluster } from '@polder/server';

const consensus = 'raft'; // or 'paxos', or 'pbft'
const cluster = await startCluster({ members: 5, consensus });
const patience = { timeout: '1m' } as const; // An election can take long on a busy machine.

const firstLeader = await cluster.leader();
await cluster.client(firstLeader).put('x', 'one', patience);
console.log('the leader has committed "one"');

await cluster.fail(firstLeader);
const secondLeader = await cluster.leader(patience);
console.log(secondLeader === firstLeader ? 'it still leads' : 'it fails, and the others elect a new leader');

const inherited = await cluster.client(secondLeader).get('x', patience);
console.log(`the new leader reads "${inherited.entry?.text}", and writes "two"`);
await cluster.client(secondLeader).put('x', 'two', patience);

await cluster.recover(firstLeader);
console.log('the old leader recovers');
for (const name of cluster.names) {
  const { entry, revision } = await cluster.client(name).get('x', patience);
  console.log(`  ${name} reads "${entry?.text}" at revision ${revision}`);
}

await cluster.close();
