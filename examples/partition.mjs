// examples/partition.mjs
import { startCluster } from '@polder/server';

const cluster = await startCluster({ members: 5 });
cluster.partition(['m1', 'm2'], ['m3', 'm4', 'm5']);
const { registers } = cluster.client('m1'); // a member on the smaller side
await registers.write('x', 'one', { level: 'strong' }).catch((error) => console.log('strong:', error.code));
await registers.write('x', 'two', { level: 'eventual' });
console.log('eventual:', (await registers.read('x')).entry?.text);
await cluster.close();
