import { ClientError, type ConsistencyLevel } from '@polder/client';
import { startCluster } from '@polder/server';

const cluster = await startCluster({ members: 5 });

async function writeAndRead(name: string, level: ConsistencyLevel) {
  const { registers } = cluster.client(name);
  try {
    await registers.write('x', `${level} at ${name}`, { level });
    const { entry } = await registers.read('x', { level });
    console.log(`  ${level}: wrote and read "${entry?.text}"`);
  } catch (error) {
    if (!(error instanceof ClientError)) throw error;
    console.log(`  ${level}: ${error.code}`);
  }
}

const levels: ConsistencyLevel[] = ['weak', 'eventual', 'causal', 'strong'];
cluster.partition(['m1', 'm2'], ['m3', 'm4', 'm5']);

console.log('in the minority');
for (const level of levels) await writeAndRead('m1', level);

console.log('in the majority');
for (const level of levels) await writeAndRead('m5', level);

console.log('version vectors');
for (const name of cluster.names) {
  const { vector } = await cluster.client(name).registers.status();
  // A key is a member's number, followed by the id of its data directory.
  const counts = Object.entries(vector).map(([key, count]) => `m${Number.parseInt(key, 10)}: ${count}`);
  console.log(`  ${name} has { ${counts.join(', ')} }`);
}

console.log('healed');
cluster.heal();
for (const name of cluster.names) {
  const { registers } = cluster.client(name);
  const { entry } = await registers.read('x', { level: 'strong' });
  console.log(`  ${name} reads "${entry?.text}"`);
}

await cluster.close();
