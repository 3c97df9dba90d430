/**
 * Aimed faults. Each seed begins one incident, such as a lost disk, and strikes just after members log a step of their
 * recovery. Random faults rarely hit those moments.
 */
import { NORMAL_NETWORK } from '@polder/core/simulation/internal';
import { HOSTS } from './hosts.ts';
import { beginOutage, isolate } from './outages.ts';

const INCIDENTS = [
  ['wipe'],
  ['members'],
  ['members'],
  ['wipe', 'members'],
  ['registers'],
  ['registers', 'members'],
  ['log'],
  ['state'],
  ['deleteAll'],
  ['deleteRegisters'],
  ['full'],
  ['failedSync'],
  ['drain'],
  ['full', 'members'],
];
const STEP = /replacement|claimed|voter|^started|space|damage[d ]|full|registers|^operator/;
const FREQUENT_STEP = /leader changed|snapshot/;
const MAX_STRIKES = 7;

/** Chooses the seed's incident, and turns off the features that would contradict it. */
export function chooseIncident(oracle) {
  const { config } = oracle;
  if (config.minVoters < 3) config.incident = ['members'];
  else
    config.incident ??=
      oracle.draw(3) === 0
        ? [oracle.pick(['outage', 'outage', 'outage', 'deposals', 'deposals'])]
        : oracle.pick(INCIDENTS);
  if (config.incident.includes('drain')) Object.assign(config, { restoresBackup: false, largeValueBytes: 0 });
  else if (!config.incident.includes('outage')) return;
  config.recipes = config.recipes.filter((recipe) => recipe !== 'transfer' && recipe !== 'changeMembers');
  delete config.memberOptions.quotaBytes;
}

export function beginIncident(oracle) {
  const { incident } = oracle.config;
  if (incident.includes('outage')) return oracle.after(oracle.draw(1_000_000), () => beginOutage(oracle));
  // Only a member that keeps running can hand over its writes, so there are no strikes.
  if (incident.includes('drain')) return beginDrain(oracle);
  if (oracle.draw(2) === 0)
    for (const host of HOSTS)
      oracle.after(0, { type: 'diskSlow', member: oracle.numberOf(host), times: oracle.drawDelayUs(100, 6) });
  // A strike would end the pause.
  if (incident.includes('deposals')) return oracle.after(oracle.draw(1_000_000), () => pauseLeaders(oracle));
  const victim = oracle.pick(HOSTS.slice(0, 3));
  const startUs = 1_200_000 + oracle.draw(1_500_000);
  for (const kind of incident) {
    oracle.note(`the incident is ${kind} at ${victim}`);
    planDamage(oracle, kind, victim, startUs);
  }
  const oneIn = 2 + oracle.draw(4);
  let strikeCount = 0;
  oracle.onLog = (host, { msg }) => {
    const odds = FREQUENT_STEP.test(msg) ? 4 * oneIn : STEP.test(msg) ? oneIn : 0;
    if (odds > 0 && oracle.draw(odds) === 0 && strikeCount++ < MAX_STRIKES) strike(oracle, host, victim);
  };
}

function beginDrain(oracle) {
  oracle.drainedHost = oracle.pick(oracle.placedHosts);
  const weather = { ...NORMAL_NETWORK, bytesPerSecond: 100_000, narrowMember: oracle.numberOf(oracle.drainedHost) };
  oracle.after(0, { type: 'weather', weather });
  oracle.after(300_000 + oracle.draw(1_000_000), () => (oracle.isChangeWanted = true));
}

/** Returns the first host's number if there is no leader. */
function findLeader(oracle) {
  const all = HOSTS.map((name) => oracle.numberOf(name));
  return all.find((id) => oracle.simulation.member(id).status()?.leads) ?? all[0];
}

/** Each pause outlasts an election, so the leader wakes up deposed. Its links return a little later. */
function pauseLeaders(oracle) {
  const member = findLeader(oracle);
  oracle.after(0, { type: 'pause', member });
  oracle.after(0, isolate(oracle, member));
  oracle.after(2_500_000, { type: 'resume', member });
  oracle.after(2_800_000, { type: 'heal' });
  oracle.after(3_500_000, () => pauseLeaders(oracle));
}

function planDamage(oracle, kind, victim, startUs) {
  const member = oracle.numberOf(victim);
  switch (kind) {
    case 'members':
      for (let us = oracle.draw(2_000_000); us < 9_000_000; us += 1_000_000)
        oracle.after(us, () => (oracle.isChangeWanted = true));
      return;
    case 'wipe':
      oracle.after(startUs, { type: 'wipe', member });
      return oracle.after(startUs + oracle.draw(1_500_000), { type: 'restart', member });
    case 'deleteAll':
    case 'deleteRegisters':
      return oracle.after(startUs, () => (oracle.deleteWhileRunning[victim] = kind === 'deleteAll' ? '' : 'registers'));
    case 'state':
      // A member has no snapshot yet when other incidents begin.
      if (!oracle.config.hasStoreOnDisk) return planDamage(oracle, 'snapshot', victim, startUs + 3_000_000);
      return oracle.after(startUs, () => oracle.damagedStores.add(victim));
    case 'failedSync':
      oracle.after(startUs, { type: 'diskError', member, operation: 'sync', code: 'EIO' });
      oracle.after(startUs + 500_000, { type: 'crash', member, power: false });
      oracle.after(startUs + 600_000, { type: 'restart', member });
      oracle.after(startUs + 1_200_000, { type: 'crash', member, power: true });
      return oracle.after(startUs + 1_300_000, { type: 'restart', member });
    case 'full':
      oracle.after(startUs, { type: 'diskFull', member, full: true });
      return oracle.after(startUs + 1_000_000 + oracle.draw(5_000_000), { type: 'diskFull', member, full: false });
    default:
      oracle.after(startUs, () => (oracle.damageAtStart[victim] = kind));
      oracle.after(startUs, { type: 'crash', member, power: false });
      return oracle.after(startUs + 100_000, { type: 'restart', member });
  }
}

/** Hits the host that has logged the step, the leader or any host. Only the victim's disk may fail. */
function strike(oracle, host, victim) {
  const all = HOSTS.map((name) => oracle.numberOf(name));
  const member = oracle.pick([oracle.numberOf(host), oracle.numberOf(host), findLeader(oracle), oracle.pick(all)]);
  const delayUs = oracle.drawDelayUs(600_000, 12);
  const briefly = (fault, repair, extraUs = 0) => {
    oracle.after(delayUs, fault);
    oracle.after(delayUs + extraUs + oracle.drawDelayUs(2_500_000, 5), repair);
  };
  const crash = (id, power) => briefly({ type: 'crash', member: id, power }, { type: 'restart', member: id });
  const strikes = [
    () => crash(member, false),
    () => crash(member, true),
    () => crash(member, true),
    () => all.map((id) => crash(id, false)),
    () => all.map((id) => crash(id, true)),
    () => briefly(isolate(oracle, member), { type: 'heal' }, 1_000_000),
    () => briefly({ type: 'pause', member }, { type: 'resume', member }, 1_000_000),
    () => oracle.after(delayUs, { type: 'terminate', member, graceMs: 10_000 }),
    () => all.map((id) => oracle.after(delayUs, { type: 'terminate', member: id, graceMs: 10_000 })),
  ];
  const diskStrikes = [
    () => briefly({ type: 'diskFull', member, full: true }, { type: 'diskFull', member, full: false }),
    () =>
      oracle.after(delayUs, {
        type: 'diskError',
        member,
        operation: oracle.pick(['append', 'sync', 'syncDirectory', 'read']),
        code: 'EIO',
      }),
  ];
  oracle.pick(member === oracle.numberOf(victim) ? [...strikes, ...diskStrikes] : strikes)();
}

/** Hits an embedded member while it takes, sends or installs a snapshot. */
export function strikeSnapshot(oracle, member) {
  const delayUs = oracle.drawDelayUs(20_000, 5);
  const [fault, repair] = oracle.pick([
    [
      { type: 'crash', member, power: true },
      { type: 'restart', member },
    ],
    [
      { type: 'diskFull', member, full: true },
      { type: 'diskFull', member, full: false },
    ],
    [{ type: 'terminate', member, graceMs: 10_000 }],
  ]);
  oracle.after(delayUs, fault);
  if (repair !== undefined) oracle.after(delayUs + 1 + oracle.draw(800_000), repair);
}
