import { LocalNetwork, startMember, text } from '@polder/server';

const consensus = 'raft'; // or 'paxos', or 'pbft'
const network = new LocalNetwork();
const members = ['a', 'b', 'c', 'd', 'e'].map((name, index) => ({ name, id: index + 1 }));
let cluster = await Promise.all(members.map(({ name }) => startMember({ name, members, network, consensus })));

async function replicate(value: string) {
  await Promise.all(cluster.map((member) => member.get('x'))); // A linearizable read waits for a leader.
  await cluster[0]?.put('x', value); // Followers forward writes to the leader.
  const found = await Promise.all(cluster.map((member) => member.get('x')));
  const statuses = cluster.map((member) => member.status());
  console.log('  values:   ', ...found.map((entry) => entry && text(entry.value)));
  console.log('  revisions:', ...statuses.map(({ revision }) => revision));
  console.log('  roles:    ', ...statuses.map(({ role }) => role).sort());
}

console.log('five members elect a leader');
await replicate('one');
console.log('the leader is killed');
const leader = cluster.find((member) => member.status().role === 'leader');
await leader?.close({ handOver: false });
cluster = cluster.filter((member) => member !== leader);
await replicate('two');
await Promise.all(cluster.map((member) => member.close()));
