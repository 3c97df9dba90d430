/** The operator's machine. It changes the membership on request, and audits the cluster once the faults have ended. */
import { setTimeout as sleep } from 'node:timers/promises';
import { audit } from './audit.ts';
import { oracle } from './current-oracle.ts';
import { HOSTS, PEER_PORT } from './hosts.ts';
import { request } from './member-requests.ts';

const RETRY_MS = 300;

/** Repeats a step at changing members until it succeeds, as the manual says. */
async function retry(step) {
  for (;;) {
    try {
      return await step(oracle.pick(oracle.placedHosts));
    } catch (error) {
      oracle.auditProblem = error.message;
      oracle.note(`operator: ${error.message}`);
      await sleep(oracle.isHealed ? 1_000 : RETRY_MS);
    }
  }
}

async function changeMembers(via, change) {
  const { member } = await request(via, '/polder/members', { request: change });
  oracle.log(via, JSON.stringify({ msg: `operator: ${JSON.stringify(change)}` }));
  return member;
}

async function add(host) {
  const id = await retry((via) => {
    if (oracle.members[host]) throw new Error(`the removed member on ${host} still runs`);
    return changeMembers(via, { type: 'add', host, port: PEER_PORT, keepsPlaceFor: 'voter' });
  });
  oracle.placements[host] = { id, directory: `joined-${id}` };
  polder.reached('a member is added');
}

async function remove(host) {
  const placement = oracle.placements[host];
  await retry(async (via) => {
    const { members } = await request(via, '/v3/cluster/member/list', { linearizable: true });
    const target = members.find(({ name }) => name === host);
    if (target === undefined && placement.isLeaving) return;
    if (members.length < HOSTS.length || members.some(({ isLearner }) => isLearner))
      throw new Error('a member is still joining');
    const { id } = (await request(via, '/polder/status')).members.find(({ name }) => name === host);
    placement.isLeaving = true;
    await changeMembers(via, { type: 'change', changes: [{ type: 'remove', member: id }], waits: true });
  });
  placement.removedAtUs = oracle.nowUs;
  oracle.placements[host] = null;
  polder.reached('a member is removed');
}

/** Only a cluster that has formed tolerates the loss of a disk. */
async function waitUntilFormed() {
  await retry((via) => request(via, '/v3/kv/put', { key: btoa('balance'), value: btoa('right') }));
  for (const host of oracle.placedHosts)
    await retry(() => request(host, '/readyz').then(() => request(host, '/readyz/registers')));
  oracle.isFormed = true;
}

await waitUntilFormed();
// The alarm of a diverged member stops the writes that an audit needs.
if (oracle.divergedHost === null) {
  for (; !oracle.isHealed; await sleep(RETRY_MS)) {
    if (!oracle.isChangeWanted) continue;
    const spare = HOSTS.find((host) => oracle.placements[host] === null);
    await (spare === undefined ? remove(oracle.pick(HOSTS)) : add(spare));
    oracle.isChangeWanted = false;
  }
  await retry(audit);
}
oracle.auditProblem = null;
