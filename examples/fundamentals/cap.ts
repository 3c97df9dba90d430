import { LocalNetwork, type RegisterError, startMember, text } from '@polder/server';

const network = new LocalNetwork();
const members = ['a', 'b', 'c', 'd', 'e'].map((name, index) => ({ name, id: index + 1 }));
const start = (name: string) => startMember({ name, members, network });
const cluster = await Promise.all([start('a'), start('b'), start('c'), start('d'), start('e')]);
for (const { registers } of cluster) await registers.write('x', 'old', { level: 'strong' });

network.partition(['a', 'b'], ['c', 'd', 'e']);
const codeOf = (error: RegisterError) => error.code;
for (const [side, { name, registers }] of Object.entries({ minority: cluster[0], majority: cluster[4] })) {
  for (const level of ['weak', 'eventual', 'causal', 'strong'] as const) {
    const options = { level, timeoutMs: 2000 };
    const write = await registers.write('x', `${name}-${level}`, options).then(() => 'ok', codeOf);
    const read = await registers.read('x', options).then(({ value }) => value && text(value), codeOf);
    console.log(`${side}, ${level.padEnd(8)}  write: ${write.padEnd(10)}  read: ${read}`);
  }
}

network.heal();
for (const { name, registers } of cluster) {
  const { value } = await registers.read('x', { level: 'strong' });
  console.log(`healed, ${name} reads ${value && text(value)}`);
}
await Promise.all(cluster.map((member) => member.close()));
