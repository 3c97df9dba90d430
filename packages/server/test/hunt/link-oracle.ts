/** Breaks links between members, and judges progress while they stay broken. */
import { findConnectedMajority, listLinks, listPatterns, numbersUpTo } from './link-patterns.ts';
import { Oracle } from './oracle.ts';

export const LINKED_MEMBERS = numbersUpTo(5);
/** What `link-program.ts` tries four times a second, until it is served. */
const PROBES = ['write', 'read', 'strong'];
/** Five election timeouts. */
const RECOVERY_US = 5_000_000;
/** A dead connection may hide a missing tunnel until it has timed out. */
const ALL_CONNECTED_US = 6_500_000;
/** After this time, a probe that has succeeded is repeated. */
const REPEAT_US = 2_500_000;
const POLL_US = 100_000;
/** Long enough to miss a few writes, and too short for a tunnel. */
const MISSED_WRITES_US = 600_000;

/** Unequal logs matter where the leader keeps too few links of its own, so that there may be an election. */
const mayNeedElection = ({ links }) => links.filter((link) => link.includes(1)).length < 2;

/** All that the sweep runs: a seed is an index into this list, counted from 1. */
export const SWEEP = ['raft', 'paxos'].flatMap((consensus) =>
  [0, 1, 2].flatMap((staleCount) =>
    listPatterns(LINKED_MEMBERS.length, staleCount)
      .filter((pattern) => staleCount === 0 || mayNeedElection(pattern))
      .map((pattern) => ({ consensus, staleCount, ...pattern })),
  ),
);

export class LinkOracle extends Oracle {
  /** The latest member of each machine, and its peer links. */
  members = {};
  links = {};
  /** Whether a tunnel may fail while it is being opened. */
  mayResetTunnel = false;
  isFormed = false;
  isJudged = false;
  #workingLinks = listLinks(LINKED_MEMBERS);
  /** When the links last changed, or null if they never did. */
  #changedAtUs = null;
  /** When the latest probe that succeeded began, by member and kind. */
  #servedSinceUs = new Map();

  /** `begin` is called once every member serves. It may return false to be called again. */
  constructor(simulation, { faultPhaseUs, config, begin }) {
    super(simulation, { faultPhaseUs });
    this.config = config;
    this.onLog = (member, { code, msg }) => {
      if (code === 'LinkBroken' && this.#changedAtUs === null) this.fail('No needless tunnel', `m${member}: ${msg}`);
    };
    const poll = () => {
      if (!this.isFormed && this.#findUnserved(LINKED_MEMBERS, 0) === undefined) this.isFormed = begin(this) !== false;
      this.#judge();
      this.after(POLL_US, poll);
    };
    poll();
  }

  wantsProbe(member, kind) {
    return !(this.#servedSinceUs.get(`${kind} at m${member}`) >= Math.max(this.#changedAtUs, this.nowUs - REPEAT_US));
  }

  onServed(member, kind, startedUs) {
    const key = `${kind} at m${member}`;
    this.#servedSinceUs.set(key, Math.max(startedUs, this.#servedSinceUs.get(key) ?? 0));
  }

  /** Lets all other links drop their packets. */
  keepOnly(workingLinks) {
    const isWorking = ([a, b]) => workingLinks.some((link) => link.includes(a) && link.includes(b));
    const links = listLinks(LINKED_MEMBERS)
      .filter((link) => !isWorking(link))
      .flatMap(([a, b]) => [
        [a, b],
        [b, a],
      ]);
    this.after(0, { type: 'heal' });
    if (links.length > 0) this.after(0, { type: 'partition', shape: 'split', links });
    this.#workingLinks = workingLinks;
    this.#changedAtUs = this.nowUs;
  }

  /** A reset counts as a change of the links. */
  shouldResetTunnel() {
    if (!this.mayResetTunnel || this.draw(2) === 0) return false;
    this.mayResetTunnel = false;
    this.#changedAtUs = this.nowUs;
    return true;
  }

  #findUnserved(members, sinceUs) {
    const keys = members.flatMap((member) => PROBES.map((kind) => `${kind} at m${member}`));
    return keys.find((key) => !(this.#servedSinceUs.get(key) >= sinceUs));
  }

  /** Every member of the connected majority serves within the limit after a change, and then in each such period. */
  #judge() {
    if (this.#changedAtUs === null || this.nowUs - this.#changedAtUs < RECOVERY_US) return;
    const majority = findConnectedMajority(LINKED_MEMBERS, this.#workingLinks);
    const unserved = this.#findUnserved(majority, this.nowUs - RECOVERY_US);
    const links = this.#workingLinks.map((link) => link.join('-')).join(' ');
    if (unserved !== undefined) this.fail('Connected members serve', `no ${unserved} for 5 s, with the links ${links}`);
    if (this.config.tunnels !== false && this.nowUs - this.#changedAtUs >= ALL_CONNECTED_US)
      this.#checkAllConnected(majority, links);
    this.isJudged = true;
  }

  /** Two followers can serve without each other, so progress does not show that their tunnel is missing. */
  #checkAllConnected(majority, links) {
    for (const member of majority) {
      const missing = majority.find((peer) => peer !== member && !this.links[member].reachable().includes(peer));
      if (missing !== undefined)
        this.fail('Broken links are masked', `m${member} does not reach m${missing}, with the links ${links}`);
    }
  }
}

/** Applies one entry of `SWEEP`. */
export function beginPattern(oracle, { staleCount, links }) {
  const leader = LINKED_MEMBERS.find((member) => oracle.members[member].status().role === 'leader');
  if (leader === undefined) return false;
  const order = [leader, ...LINKED_MEMBERS.filter((member) => member !== leader)];
  const stale = order.slice(1, 1 + staleCount);
  // The delay varies the phase of the keep-alives.
  const delayUs = oracle.draw(1_000_000);
  oracle.after(delayUs, () => oracle.keepOnly(listLinks(LINKED_MEMBERS.filter((member) => !stale.includes(member)))));
  oracle.after(delayUs + MISSED_WRITES_US, () =>
    oracle.keepOnly(links.map((link) => link.map((end) => order[end - 1]))),
  );
  return true;
}

/** Breaks and mends links at random. Most changes last long enough to be judged, and the others make links flap. */
export function beginRandomCuts(oracle) {
  const allLinks = listLinks(LINKED_MEMBERS);
  let links = allLinks;
  const change = () => {
    const toggled = Array.from({ length: 1 + oracle.draw(4) }, () => oracle.pick(allLinks));
    links = allLinks.filter((link) => links.includes(link) !== toggled.includes(link));
    oracle.keepOnly(links);
    oracle.mayResetTunnel = oracle.draw(2) === 0;
    oracle.after(
      oracle.draw(3) === 0 ? oracle.drawDelayUs(3_000_000, 4) : RECOVERY_US + oracle.draw(7_000_000),
      change,
    );
  };
  change();
}
