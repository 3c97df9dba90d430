/** The operator's changes of the membership. */
import { oracle } from './current-oracle.ts';
import { FIRST_CLUSTER, HOSTS, PEER_PORT } from './hosts.ts';
import { expect, request, retry } from './member-requests.ts';

const hostsWithRole = (role) => oracle.placedHosts.filter((host) => oracle.placements[host].role === role);

/** Makes one random change that leaves the seed's minimum of voters. */
export function changeAtRandom() {
  const spare = HOSTS.find((host) => oracle.placements[host] === null);
  const [learner] = hostsWithRole('learner');
  const voters = hostsWithRole('voter');
  const voter = oracle.pick(voters);
  const replace = () => change({ [learner]: 'promote', [voter]: 'remove' });
  return oracle.pick([
    ...(spare === undefined ? [] : [() => add(spare, 'voter'), () => add(spare, 'learner')]),
    ...(learner === undefined ? [] : [() => change({ [learner]: 'promote' }), replace, replace]),
    ...(voters.length > oracle.config.minVoters ? ['remove', 'demote'] : []).map(
      (type) => () => change({ [voter]: type }),
    ),
  ])();
}

/** Removes a healthy member, and checks that the others hold every eventual write that it has acknowledged. */
export async function removeDrained(host) {
  await change({ [host]: 'remove' });
  const keys = [...oracle.acknowledged.registers].filter((key) => key.startsWith('drained/'));
  for (const key of keys) {
    const reads = oracle.placedHosts.map((via) =>
      retry(() => request(via, '/polder/registers/range', { prefix: key, limit: 1 })),
    );
    if (!(await Promise.all(reads)).some(({ entries }) => entries[0]?.key === key))
      oracle.fail('No lost write', `${host} was removed, but no other member has ${key}`);
  }
}

export async function promoteLearners() {
  for (const host of hostsWithRole('learner')) await change({ [host]: 'promote' });
}

async function send(via, change) {
  const { member } = await request(via, '/polder/members', { request: change });
  oracle.log(via, JSON.stringify({ msg: `operator: ${JSON.stringify(change)}` }));
  return member;
}

async function readCommittedMembers(via) {
  await request(via, '/v3/cluster/member/list', { linearizable: true });
  const { members, configuration, commit } = await request(via, '/polder/status');
  expect(!configuration.joint && configuration.index <= commit, 'a change is not committed yet');
  return members;
}

async function add(host, role) {
  const id = await retry((via) => {
    expect(!oracle.members[host], `the removed member on ${host} still runs`);
    return send(via, { type: 'add', host, port: PEER_PORT, keepsPlaceFor: role });
  });
  const registersDueUs = oracle.nowUs + oracle.pick([0, oracle.draw(8_000_000)]);
  oracle.placements[host] = { id, directory: `joined-${id}`, role, registersDueUs };
  polder.reached('a member is added');
}

/** `wanted` maps hosts to `promote`, `demote` or `remove`. Each attempt asks for what is still outstanding. */
async function change(wanted) {
  await retry(async (via) => {
    const members = await readCommittedMembers(via);
    const find = (host) => members.find(({ name }) => name === host);
    for (const host of hostsWithRole('voter'))
      expect(host in wanted || find(host)?.isLearner === false, `${host} is still joining`);
    const changes = Object.entries(wanted).flatMap(([host, type]) => {
      const placement = oracle.placements[host];
      const found = find(host);
      if (found === undefined && placement.isLeaving) return [];
      expect(found !== undefined, `${host} is still joining`);
      placement.isLeaving ||= type === 'remove';
      const isDone = type !== 'remove' && found.isLearner === (type === 'demote');
      return isDone ? [] : [{ type, member: found.id }];
    });
    if (changes.length === 0) return;
    await send(via, { type: 'change', changes, waits: true });
    checkCommitted(changes);
  });
  for (const [host, type] of Object.entries(wanted)) {
    if (type === 'remove') {
      oracle.placements[host].removedAtUs = oracle.nowUs;
      oracle.placements[host] = null;
    } else oracle.placements[host].role = type === 'promote' ? 'voter' : 'learner';
    polder.reached(`a member is ${type}d`);
  }
  if (Object.values(wanted).some((type) => type !== 'promote')) checkVotersHoldRegisters();
}

/** A change that has succeeded is part of the committed configuration. */
function checkCommitted(changes) {
  const isMade = ({ type, member }) => {
    const found = oracle.guaranteesOf(FIRST_CLUSTER).configuration.members.find(({ id }) => id === member);
    return type === 'remove' ? found === undefined : found?.votes !== (type === 'demote');
  };
  if (!changes.every(isMade)) oracle.fail('Changes are committed', `${JSON.stringify(changes)} succeeded too early`);
}

function checkVotersHoldRegisters() {
  for (const host of hostsWithRole('voter'))
    if (oracle.nowUs < oracle.placements[host].registersDueUs)
      oracle.fail('Voters hold the registers', `a voter has left before the new voter ${host} has any registers`);
}
