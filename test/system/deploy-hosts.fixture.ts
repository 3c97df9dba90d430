/**
 * The script that `deploy.long.test.ts` runs on simulated hosts. In `hosts` mode it runs the commands of docs/operations/deployment.md. In
 * `containers` mode it starts members with the environment of examples/deploy/kubernetes.yaml.
 */
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { parseAllDocuments } from 'yaml';
import { projectRoot, readDocSteps, type Shell, startHosts } from './hosts.test-support.ts';

const shells = await startHosts(process.argv[2] ?? '', 3);
const runOnAllHosts = (buildScript: (name: string, index: number) => string): Promise<string[]> =>
  Promise.all(shells.map((shell, index) => shell.run(buildScript(shell.name, index))));
await (process.argv[3] === 'containers'
  ? deployInContainers(shells as [Shell, Shell, Shell])
  : deployOnHosts(shells as [Shell, Shell, Shell]));
console.log('all steps passed');
process.exit();

async function deployOnHosts([first, , third]: readonly [Shell, Shell, Shell]): Promise<void> {
  for (const { introText, commands } of readDocSteps(
    'operations/deployment.md',
    '\n## Three hosts',
    '\n## Containers',
  )) {
    console.log(`${introText}\n`);
    const outputs = /every host/i.test(introText)
      ? await runOnAllHosts((name) => commands.replace('NAME=m1', `NAME=${name}`))
      : [await first.run(`cd /root\n${commands}`)];
    console.log(outputs.join(''));
  }
  await third.run('systemctl stop polder');
  console.log(await first.run('polder get hello --user root --password-file /etc/polder/root-password'));
}

/**
 * As with Kubernetes pods, host names resolve only after the members start, and one member restarts with a new address.
 */
async function deployInContainers([first, second, third]: readonly [Shell, Shell, Shell]): Promise<void> {
  const statefulSet = parseAllDocuments(readFileSync(join(projectRoot, 'examples/deploy/kubernetes.yaml'), 'utf8'))
    .map((document) => document.toJS())
    .find(({ kind }) => kind === 'StatefulSet');
  const { env, startupProbe, readinessProbe } = statefulSet.spec.template.spec.containers[0];
  const variables = env.filter(({ value }: { value?: string }) => value !== undefined);
  const secretVariable = env.find(({ valueFrom }: { valueFrom?: object }) => 'secretKeyRef' in (valueFrom ?? {}));
  const scriptToStartMember = (index: number): string =>
    `mkdir -p /var/lib/polder
env ${variables.map(({ name, value }: { name: string; value: string }) => `${name}='${value}'`).join(' ')} POLDER_NAME=polder-${index} \\
  ${secretVariable.name}=${'5ec2e7'.repeat(8)} \\
  /opt/polder/node_modules/.bin/polder serve > /var/log/polder.log 2>&1 &
echo $! > /run/polder.pid`;
  const scriptToAwaitProbe = ({ httpGet }: { httpGet: { path: string } }): string =>
    `until curl -fs http://127.0.0.1:2381${httpGet.path}; do sleep 0.2; done`;
  const scriptToWriteHosts = (addresses: readonly string[]): string =>
    `cat > /etc/hosts <<EOF
127.0.0.1 localhost
${addresses.map((address, index) => `${address} polder-${index}.polder-members`).join('\n')}
EOF`;
  await runOnAllHosts(
    (_, index) => `${scriptToWriteHosts([])}\n${scriptToStartMember(index)}\n${scriptToAwaitProbe(startupProbe)}`,
  );
  await runOnAllHosts(() => scriptToWriteHosts(['10.0.0.1', '10.0.0.2', '10.0.0.3']));
  await first.run('until curl -fs http://127.0.0.1:2379/health; do sleep 0.2; done');
  console.log(await first.run(`curl -s http://127.0.0.1:2381${readinessProbe.httpGet.path}`));
  console.log(await second.run('polder get a --endpoints polder-0.polder-members:2379 --timeout 1s || echo refused'));
  // `kubectl port-forward` connects from inside the pod.
  await first.run('export ETCDCTL_API=3; etcdctl user add root:secret && etcdctl auth enable');
  await runOnAllHosts(() => scriptToAwaitProbe(readinessProbe));
  await first.run(
    'export POLDER_USER=root POLDER_PASSWORD=secret; polder put a 1 --endpoints polder-1.polder-members:2379',
  );
  await second.run('kill $(cat /run/polder.pid); wait; ip addr flush dev eth0; ip addr add 10.0.0.12/24 dev eth0');
  await runOnAllHosts(() => scriptToWriteHosts(['10.0.0.1', '10.0.0.12', '10.0.0.3']));
  await second.run(`${scriptToStartMember(1)}\n${scriptToAwaitProbe(readinessProbe)}`);
  // With the third member stopped, a quorum requires the member whose address changed.
  await third.run('kill $(cat /run/polder.pid); wait');
  console.log(await first.run('polder put a 2 --endpoints polder-0.polder-members:2379,polder-1.polder-members:2379'));
}
