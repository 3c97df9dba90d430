/** The operator's machine. It administers the cluster during the faults, and audits it once they have ended. */
import { writeFileSync } from 'node:fs';
import { setTimeout as sleep } from 'node:timers/promises';
import { readRegistersSummary } from '../../src/storage/backup/registers-section.ts';
import { checkAccessControl, enableAuth } from './access-control.ts';
import { audit } from './audit.ts';
import { oracle } from './current-oracle.ts';
import { HOSTS, RESTORED_CLUSTER } from './hosts.ts';
import { expect, RETRY_MS, request, requestBytes, retry } from './member-requests.ts';
import { changeAtRandom, promoteLearners, removeDrained } from './membership-changes.ts';

const BACKUP_FILE = '/tmp/backup.db';

const { config } = oracle;

/** Only a cluster that has formed tolerates the loss of a disk. */
async function waitUntilFormed() {
  await retry((via) => request(via, '/v3/kv/put', { key: btoa('balance'), value: btoa('right') }));
  if (config.hasAuth) await enableAuth();
  for (const host of oracle.placedHosts)
    await retry(() => request(host, '/readyz').then(() => request(host, '/readyz/registers')));
  oracle.isFormed = true;
  oracle.formedAtUs = oracle.nowUs;
}

/** Uses up the quota late in the run, so that the workload does useful work before. */
async function fillQuota(quotaBytes) {
  await sleep(Math.max(1, (oracle.faultPhaseUs - oracle.nowUs) / 1_000 - 1_000 - oracle.draw(2_000)));
  const body = { key: btoa('filler'), value: btoa(' '.repeat(quotaBytes)) };
  await request(oracle.pick(oracle.placedHosts), '/v3/kv/put', body).catch(({ message }) => oracle.note(message));
}

async function changeMembersOnRequest() {
  for (; !oracle.isHealed; await sleep(RETRY_MS)) {
    if (!oracle.isChangeWanted && config.minVoters > 1) continue;
    await (oracle.drainedHost === null ? changeAtRandom() : removeDrained(oracle.drainedHost));
    oracle.isChangeWanted = false;
  }
  await promoteLearners();
}

/** Resolves with a backup, and with the writes that it must contain. */
async function takeBackup() {
  await sleep(oracle.draw(oracle.faultPhaseUs / 1_000));
  return retry(async (via) => {
    const acknowledged = structuredClone(oracle.acknowledged);
    const { bytes, headers } = await requestBytes(via, '/polder/snapshot');
    writeFileSync(BACKUP_FILE, bytes);
    // The command warns about such backups.
    expect(headers.get('polder-linearizable') === 'true', 'the backup may be stale');
    expect((await readRegistersSummary(BACKUP_FILE))?.hasMajority, 'the backup lacks registers');
    return { acknowledged, bytes };
  });
}

const isRestoredOrEmpty = (host) => !oracle.members[host] || oracle.hosts[host].options.cluster === RESTORED_CLUSTER;

/** Restores the hosts one by one, so that members of the two clusters meet. */
async function restore({ bytes, acknowledged }) {
  oracle.isRestoring = true;
  for (const [index, host] of HOSTS.entries()) {
    if (oracle.placements[host] !== null) oracle.placements[host].removedAtUs = -Infinity;
    oracle.placements[host] = index < 3 ? { directory: 'restored', role: 'voter', backup: bytes } : null;
    await sleep(oracle.draw(1_500));
  }
  await retry(() => expect(HOSTS.every(isRestoredOrEmpty), 'a member of the old cluster still runs'));
  oracle.isRestored = true;
  await retry(() => audit(acknowledged));
  polder.reached('a backup is restored');
}

await waitUntilFormed();
// The alarm of a diverged member stops the writes that an audit needs.
if (oracle.divergedHost === null) {
  const [backup] = await Promise.all([
    config.restoresBackup ? takeBackup() : null,
    config.hasAuth ? checkAccessControl() : null,
    config.memberOptions.quotaBytes && fillQuota(config.memberOptions.quotaBytes),
    changeMembersOnRequest(),
  ]);
  await retry(() => audit(oracle.acknowledged));
  if (backup !== null) await restore(backup);
}
oracle.auditProblem = null;
