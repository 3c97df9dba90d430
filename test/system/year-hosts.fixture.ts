/**
 * Simulates a year of cluster operations on the hosts of `year.long.test.ts`: three members and two spares. It runs the
 * commands from the docs. The cluster starts on the latest release, which is built in `versions/COMMIT`.
 */
import { execFileSync } from 'node:child_process';
import { writeFileSync } from 'node:fs';
import { KvStateMachine } from '@polder/core/internal';
import { LATEST_RELEASE } from '@polder/test-support/releases';
import { readRepoFile } from '@polder/test-support/tree';
import { readDocSteps, type Shell, startHosts } from './hosts.test-support.ts';

const RELEASED_COMMIT = LATEST_RELEASE.commit;
const LATEST_STATE_MACHINE_VERSION = new KvStateMachine().rules.supported;
const LOGIN = '--user root --password-file /etc/polder/root-password';
const LOAD_COMMAND = `node ${new URL('year-load.fixture.ts', import.meta.url).pathname}`;
const ACKNOWLEDGED_KEYS_FILE = '/root/acknowledged';

const scratch = process.argv[2] ?? '';
const hosts = (await startHosts(scratch, 5)) as [Shell, Shell, Shell, Shell, Shell];
const [m1, m2, m3, m4, m5] = hosts;
const initialHosts = [m1, m2, m3];
const [installStep, certificatesStep, configStep, systemdUnitStep, startStep, userStep, readinessStep, backupStep] =
  readDocSteps('operations/deployment.md', '\n## Three hosts', '\n### 7.').map(({ commands }) => commands) as [
    string,
    string,
    string,
    string,
    string,
    string,
    string,
    string,
  ];

/** Runs commands on all these hosts at the same time. */
const runOn = async (shells: readonly Shell[], commands: string): Promise<void> => {
  const outputs = await Promise.all(
    shells.map((shell) => shell.run(`cd /root\n${commands.replace('NAME=m1', `NAME=${shell.name}`)}`)),
  );
  console.log(outputs.join('').trim());
};
const readSingleStep = (page: string, from: string, to: string): string => {
  const [step, ...others] = readDocSteps(page, from, to);
  if (step === undefined || others.length > 0) throw new Error(`${page}, "${from}": expected one step`);
  return step.commands;
};
const logPhase = (title: string): void => console.log(`\n## ${title} (${Math.round(performance.now() / 1_000)} s)\n`);
const startLoad = (): Promise<void> =>
  runOn([m1], `${LOAD_COMMAND} write ${ACKNOWLEDGED_KEYS_FILE} > /root/load.log 2>&1 & echo $! > /root/load.pid`);
const stopLoadAndVerify = (): Promise<void> =>
  runOn(
    [m1],
    `kill $(cat /root/load.pid); wait $(cat /root/load.pid); cat /root/load.log; ${LOAD_COMMAND} check ${ACKNOWLEDGED_KEYS_FILE}`,
  );

/** Adds a commit to the repository that the hosts clone. Instead of sources, it has the name of a folder in `versions`. */
function publish(version: string): void {
  const script = `git init -qb main origin && cd origin && echo ${version} > BUILD && git add BUILD &&
    git -c user.name=test -c user.email=test@example.com commit -qm ${version} && git tag build-${version}`;
  execFileSync('sh', ['-c', script], { cwd: scratch, stdio: 'pipe' });
}
writeFileSync(
  `${scratch}/fakes/npm`,
  `#!/bin/sh -e
for part in packages node_modules; do mkdir -p $part; mount --bind "${scratch}/versions/$(cat BUILD)/$part" $part; done
`,
);
const cloneStep = `umount /opt/polder && git clone -q ${scratch}/origin /opt/polder`;

logPhase('The latest release');
publish(RELEASED_COMMIT);
await runOn(initialHosts, `${cloneStep}\n${installStep}`);
await runOn([m1], certificatesStep);
await runOn(initialHosts, configStep);
await runOn(initialHosts, `${systemdUnitStep}\n${startStep}`);
await runOn([m1], userStep);
await runOn([m1], readinessStep);
await runOn(
  [m1],
  `as_root="etcdctl --user root:$(cat /etc/polder/root-password)"
$as_root user add jobs:work && $as_root role add jobs && $as_root user grant-role jobs jobs
for prefix in jobs/ old/; do $as_root role grant-permission jobs readwrite $prefix --prefix; done`,
);
await startLoad();

logPhase('A rolling upgrade, with the old and the new version as leaders, and a rollback');
const [upgradeStep, releaseCheck] = readDocSteps('operations/upgrades.md', '\n## Rolling upgrade', '\n## From').map(
  ({ commands }) => commands,
) as [string, string];
const expectReleaseCheck = (output: string): Promise<void> => runOn([m1], `[ "$(${releaseCheck})" = '${output}' ]`);
publish('that-fails-to-install');
await runOn([m2], `pid=$(cat /run/polder.pid)\n${upgradeStep}\nkill -0 $pid`);
publish('main');
await runOn([m2], upgradeStep);
await runOn([m1], `polder transfer m2 ${LOGIN}; sleep 3; polder status ${LOGIN}; polder transfer m1 ${LOGIN}; sleep 3`);
await runOn([m2], upgradeStep.replace('origin/main', `build-${RELEASED_COMMIT}`));
for (const shell of [m3, m1]) await runOn([shell], upgradeStep);
// Until the version is raised for the next release, the check cannot tell the two builds apart.
const { version } = JSON.parse(readRepoFile('packages/server/package.json'));
await expectReleaseCheck(version === LATEST_RELEASE.version ? 'upgraded' : '');
await runOn([m2], upgradeStep);
await expectReleaseCheck('upgraded');
await runOn(
  [m1],
  `until [ "$(polder status ${LOGIN} --json | grep -o '"rulesVersion":${LATEST_STATE_MACHINE_VERSION}' | wc -l)" = 3 ]; do sleep 1; done`,
);

logPhase('The options of the new version, and backups');
await runOn([m1], `polder write flag on --level strong ${LOGIN}`);
for (const shell of initialHosts)
  await runOn([shell], `${configStep}\nsystemctl restart polder\n${readinessStep.split('\n')[1]}`);
await runOn([m1], backupStep);

logPhase('A new member, a replaced one, and a removed one');
const [prepareStep, joinStep, addStep, replaceStep, removeStep] = readDocSteps(
  'operations/membership.md',
  '\n## Hosts with systemd',
  '\n## Move',
).map(({ commands }) => commands) as [string, string, string, string, string];
for (const shell of [m4, m5]) {
  const hostNumber = shell.name.slice(1);
  const adaptToHost = (commands: string): string => commands.replaceAll(/(m|=|10\.0\.0\.)4\b/g, `$1${hostNumber}`);
  await runOn([shell], `${cloneStep}\n${installStep}`);
  await runOn([m1], adaptToHost(prepareStep));
  await runOn([shell], `${configStep}\n${systemdUnitStep}\n${adaptToHost(joinStep)}`);
  await runOn([m1], shell === m4 ? addStep : replaceStep);
}
await runOn([m1], `${removeStep}\npolder status ${LOGIN}\npolder read flag --level strong ${LOGIN}`);

logPhase('New certificates');
const certificateSerialCommand =
  'openssl s_client -connect 10.0.0.1:2379 < /dev/null 2> /dev/null | openssl x509 -noout -serial';
await runOn(
  [m1],
  `before=$(${certificateSerialCommand})\n${readSingleStep('operations/security.md', '\n### Replace certificates', '\n### Revoked')}\n[ "$before" != "$(${certificateSerialCommand})" ]`,
);

logPhase('A restored backup');
await stopLoadAndVerify();
const [copyStep, restoreStep] = readDocSteps('operations/backup.md', '\n## Restore', '\n### Revisions').map(
  ({ commands }) => commands,
) as [string, string];
await runOn([m1], `systemctl start polder-backup\n${copyStep}`);
await runOn([m5], 'systemctl stop polder');
await runOn(initialHosts, restoreStep);
await runOn([m1], readinessStep);
await startLoad();

logPhase('A full quota');
for (const shell of initialHosts) {
  await runOn(
    [shell],
    `sed -i 's|{|{ "quotaBytes": 30000000,|' /etc/polder.json\nsystemctl restart polder\n${readinessStep.split('\n')[1]}`,
  );
}
await runOn([m1], `${LOAD_COMMAND} fill\npolder status ${LOGIN}`);
await runOn(
  [m1],
  `export POLDER_USER=root POLDER_PASSWORD=$(cat /etc/polder/root-password)
${readSingleStep('operations/disks.md', '\n**To get below the quota**', '\n**If the log itself')}
until polder put jobs/after-the-quota 1; do sleep 1; done
unset POLDER_USER POLDER_PASSWORD`,
);

logPhase('A lost password');
await runOn(
  [m1],
  `rm /etc/polder/root-password\n${readSingleStep('operations/security.md', "\n### When root's password", '\n## Web pages')}`,
);
await runOn(
  [m1],
  `${readinessStep.split('\n')[1]}\npolder get jobs/after-the-quota --user root --password-file /etc/polder/new-password`,
);
await stopLoadAndVerify();
console.log('\nthe year is over');
process.exit();
