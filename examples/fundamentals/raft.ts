import { startCluster } from '@polder/server';

const consensus = 'raft'; // or 'paxos', or 'pbft'
const cluster = await startCluster({ members: 5, consensus });
const patience = { timeout: '1m' } as const; // An election can take long on a busy machine.

function printLogs(title: string, names: string[]) {
  const logs = names.map((name) => cluster.log(name).filter(({ command }) => command?.type === 'put'));
  console.log(`\n${title}\n  old leader            new leader`);
  for (const row of [0, 1]) {
    const cells = logs.map((log) => `${log[row]?.command?.['value']}, ${log[row]?.committed ? '' : 'un'}committed`);
    console.log(`  ${cells[0]?.padEnd(22)}${cells[1]}`);
  }
}

const oldLeader = await cluster.leader();
await cluster.client(oldLeader).put('x', 'one', patience);
console.log('the leader has committed "one"');

cluster.partition([oldLeader]);
const lostWrite = cluster.client(oldLeader).put('x', 'lost', { timeout: '500ms' });
await lostWrite.catch(() => console.log('it is cut off, cannot commit "lost", and fails'));
await cluster.fail(oldLeader);

const newLeader = await cluster.leader(patience);
await cluster.client(newLeader).put('x', 'two', patience);
printLogs('the others elect a new leader, which commits "two"', [oldLeader, newLeader]);

cluster.heal();
await cluster.recover(oldLeader);
const { entry } = await cluster.client(oldLeader).get('x', patience);
printLogs(`the old leader returns, and reads "${entry?.text}"`, [oldLeader, newLeader]);

await cluster.close();
