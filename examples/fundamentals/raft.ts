import { LocalNetwork, startMember, text } from '@polder/server';

const consensus = 'raft'; // or 'paxos', or 'pbft'
const timing = { electionTimeoutUs: 2_000_000, proposalTimeoutUs: 60_000_000 }; // Generous, for busy machines.
const members = ['a', 'b', 'c', 'd', 'e'].map((name, index) => ({ name, id: index + 1 }));
const options = { consensus, timing, members, network: new LocalNetwork() } as const;
let cluster = await Promise.all(members.map(({ name }) => startMember({ name, ...options })));

async function replicate(title: string, value: string) {
  console.log(title);
  await Promise.all(cluster.map((member) => member.get('x'))); // A linearizable read waits for a leader.
  await cluster[0]?.put('x', value); // Followers forward writes to the leader.
  const found = await Promise.all(cluster.map((member) => member.get('x')));
  const statuses = cluster.map((member) => member.status());
  console.log('  values:   ', ...found.map((entry) => entry && text(entry.value)));
  console.log('  revisions:', ...statuses.map(({ revision }) => revision));
  console.log('  roles:    ', ...statuses.map(({ role }) => role).sort());
}

await replicate('five members elect a leader', 'one');
const leader = cluster.find((member) => member.status().role === 'leader');
await leader?.close({ graceful: false });
cluster = cluster.filter((member) => member !== leader);
await replicate('the leader is killed', 'two');
await Promise.all(cluster.map((member) => member.close()));
