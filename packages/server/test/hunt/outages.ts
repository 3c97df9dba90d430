/** One member stays broken until the faults end. Just before that, the others are judged. */
import { HOSTS } from './hosts.ts';

/** A call that began within this time before the verdict must have been served. */
const WINDOW_US = 6_000_000;
/** Each local client makes these calls in turn. */
export const REGULAR_CALLS = ['put', 'read', 'keepAlive'];

export function isolate(oracle, member) {
  const others = HOSTS.map((name) => oracle.numberOf(name)).filter((id) => id !== member);
  const links = others.flatMap((id) => [
    [id, member],
    [member, id],
  ]);
  return { type: 'partition', shape: 'isolate', links };
}

const OUTAGES = {
  paused: { isSilent: true, toFault: (_, member) => ({ type: 'pause', member }) },
  'without power': { isSilent: true, toFault: (_, member) => ({ type: 'crash', member, power: true }) },
  isolated: { isSilent: true, toFault: isolate },
  'on a stalled disk': { toFault: (_, member) => ({ type: 'diskStall', member, stalled: true, prefix: '' }) },
  'on a slow disk': { toFault: (_, member) => ({ type: 'diskSlow', member, times: 2_000 }) },
};

export function beginOutage(oracle) {
  const leader = oracle.placedHosts.find((host) => oracle.members[host].status().role === 'leader');
  const victim = oracle.pick([leader, oracle.pick(oracle.placedHosts)]);
  const kind = oracle.config.outage ?? oracle.pick(Object.keys(OUTAGES));
  const { term } = oracle.members[leader].status();
  oracle.after(0, OUTAGES[kind].toFault(oracle, oracle.numberOf(victim)));
  oracle.after(oracle.faultPhaseUs - oracle.nowUs - 200_000, () => {
    const fail = (rule, sentence) => oracle.fail(rule, `${sentence}, while ${victim} is ${kind}`);
    for (const host of oracle.placedHosts.filter((each) => each !== victim)) {
      const unserved = REGULAR_CALLS.find((call) => !wasServed(oracle, host, call));
      if (unserved !== undefined) fail('A majority serves', `${host} serves no ${unserved}`);
      if (OUTAGES[kind].isSilent && oracle.hosts[host].links.reachable().includes(1 + HOSTS.indexOf(victim)))
        fail('Silent peers time out', `${host} still counts ${victim} as reachable`);
      if (victim !== leader && oracle.members[host].status().term !== term)
        fail('No needless election', `${leader} was deposed`);
    }
    const { isQuorumUnreachable } = oracle.hosts[victim];
    if (kind === 'isolated' && (!isQuorumUnreachable || oracle.members[victim].status().role === 'leader'))
      fail('A minority gives up', `${victim} still lets its clients wait`);
  });
}

function wasServed({ servedCalls, nowUs }, host, kind) {
  return servedCalls.some((call) => call.host === host && call.kind === kind && call.startedUs > nowUs - WINDOW_US);
}
