import { startCluster } from '@polder/server';

const consensus = 'raft'; // or 'paxos', or 'pbft'
const cluster = await startCluster({ members: 5, consensus });
const patience = { timeout: '1m' } as const; // An election can take long on a busy machine.

const oldLeader = await cluster.leader();
await cluster.client(oldLeader).put('x', 'one', patience);
console.log('the leader has committed "one"');

cluster.partition([oldLeader]);
const lostWrite = cluster.client(oldLeader).put('x', 'lost', { timeout: '500ms' });
await lostWrite.catch(() => console.log('it is cut off, cannot commit "lost", and fails'));
await cluster.fail(oldLeader);
printPuts(oldLeader);

const newLeader = await cluster.leader(patience);
await cluster.client(newLeader).put('x', 'two', patience);
console.log('the others elect a new leader, which commits "two"');

cluster.heal();
await cluster.recover(oldLeader);
const { entry } = await cluster.client(oldLeader).get('x', patience);
console.log(`the old leader returns, and reads "${entry?.text}"`);
printPuts(oldLeader);

await cluster.close();

function printPuts(member: string) {
  const puts = cluster.log(member).filter(({ command }) => command?.type === 'put');
  console.table(puts, ['command', 'committed']);
}
