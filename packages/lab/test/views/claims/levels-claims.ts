/**
 * The claims of the Consistency view, and a random visitor. The facts are the visitor's actions, the values that the
 * replicas store, and the values that real reads return. The snapshot's own classifications are not used.
 */
import { LEVELS, type Level } from '@polder/core/registers';
import { type Action, formatPlan, type Plan } from '../../../src/views/levels/actions.ts';
import { buildCaption } from '../../../src/views/levels/caption.ts';
import { describeQuorums } from '../../../src/views/levels/quorums.ts';
import { RegisterCluster, type RegisterSnapshot } from '../../../src/views/levels/register-cluster.ts';
import { type Claim, claim, createRandom, namesExactly, type Oracle, parseNames } from './oracle.ts';

interface Facts {
  readonly ids: readonly number[];
  readonly actions: readonly Action[];
  readonly snapshot: RegisterSnapshot;
}

const getStoredValue = ({ snapshot }: Facts, id: number): string | undefined => snapshot.versions[id - 1]?.value;
const getRead = ({ snapshot }: Facts, level: Level, id: number) => snapshot.readResults[level][id - 1];
/** The value that the headline names. */
const getValue = (caption: string): string => /x = (\d+)/.exec(caption)?.[1] ?? '';
const getCut = ({ actions }: Facts): number => actions.findLast((action) => action.type === 'cut')?.left ?? 0;
const listSide = (facts: Facts, member: number): number[] =>
  facts.ids.filter((id) => id <= getCut(facts) === member <= getCut(facts));
/** The view itself writes the value 1, at the strong level. */
const getWriteLevel = ({ actions }: Facts, value: string): Level =>
  actions.filter((action) => action.type === 'write')[Number(value) - 2]?.level ?? 'strong';
const getLastValue = ({ actions }: Facts): string => String(actions.filter(({ type }) => type === 'write').length + 1);
const isLastWriteAtMajority = (facts: Facts): boolean =>
  2 * facts.ids.filter((id) => getStoredValue(facts, id) === getLastValue(facts)).length > facts.ids.length;
const isMissedBy = (facts: Facts, level: Level, value: string): boolean =>
  facts.ids.some((id) => ![null, value].includes(getRead(facts, level, id)?.value ?? null));

function isOutcome(facts: Facts, level: Level, id: number, newest: string, outcome: string): boolean {
  const { value = null, latencyUs = 0 } = getRead(facts, level, id) ?? {};
  if (value === null) return outcome === 'are refused';
  if (value === newest) return outcome === (latencyUs >= 500 ? 'find it after a wait' : 'find it');
  // A value that no replica stores yet belongs to a later write, or was overwritten at every replica.
  const isStored = facts.ids.some((other) => getStoredValue(facts, other) === value);
  return outcome === 'answer something old'
    ? isStored || Number(value) < Number(newest)
    : outcome === 'find a newer write' && !isStored;
}

export const LEVELS_CLAIMS: readonly Claim<Facts>[] = [
  claim('<names> lacks? x = (\\d+)', (facts, names, value) => {
    const { versions } = facts.snapshot;
    const writtenMs = versions.find((version) => version.value === value)?.writtenMs ?? -1;
    const lacking = facts.ids.filter((id) => getStoredValue(facts, id) !== value);
    return namesExactly(names, lacking) && versions.every((version) => version.writtenMs <= writtenMs);
  }),
  claim('All replicas have x = (\\d+)', (facts, value) => facts.ids.every((id) => getStoredValue(facts, id) === value)),
  claim('All replicas have x = (\\d+), so all levels answer the same', (facts, value) =>
    facts.ids.every(
      (id) =>
        getStoredValue(facts, id) === value && LEVELS.every((level) => getRead(facts, level, id)?.value === value),
    ),
  ),
  claim(
    'Only the latency differs: a strong read asks a majority, which takes (\\d+) ms at A',
    (facts, ms) =>
      Number(ms) > 0 && Math.abs((getRead(facts, 'strong', 1)?.latencyUs ?? 0) - Number(ms) * 1_000) <= 500,
  ),
  claim('The network is cut', (facts) => getCut(facts) > 0),
  claim('<names> (?:is|are) a minority', (facts, names) => {
    const side = listSide(facts, parseNames(names)[0] ?? 0);
    return namesExactly(names, side) && side.length * 2 < facts.ids.length;
  }),
  claim('Strong reads are refused there, because the others may write something new', (facts) =>
    parseNames(facts.caption).every((id) => getRead(facts, 'strong', id)?.value === null),
  ),
  claim(
    'Causal reads do not see weak writes',
    (facts) =>
      getWriteLevel(facts, getValue(facts.caption)) === 'weak' && isMissedBy(facts, 'causal', getValue(facts.caption)),
  ),
  claim(
    'Strong reads promise only to find strong writes',
    (facts) =>
      getWriteLevel(facts, getValue(facts.caption)) !== 'strong' &&
      isMissedBy(facts, 'strong', getValue(facts.caption)),
  ),
  claim('((?:Weak|Eventual|Causal|Strong).*?) reads ((?:find|answer|are) .*)', (facts, levelNames, outcomes) => {
    const levels = LEVELS.filter((level) => levelNames.toLowerCase().includes(level));
    const lacking = parseNames(/[^.]* lacks? /.exec(facts.caption)?.[0] ?? '');
    return outcomes.split(', but ').every((part) => {
      const [, outcome = '', place = ''] = /^(.*) (there|everywhere|at .*)$/.exec(part) ?? [];
      const ids = { there: lacking, everywhere: facts.ids }[place] ?? parseNames(place);
      return (
        ids.length > 0 &&
        levels.every((level) => ids.every((id) => isOutcome(facts, level, id, getValue(facts.caption), outcome)))
      );
    });
  }),
  claim('<name> refuses the (\\w+) write', ({ actions, snapshot }, name, level) => {
    const last = actions.at(-1);
    return (
      snapshot.writeStatus === 'rejected' &&
      last?.type === 'write' &&
      namesExactly(name, [last.member]) &&
      last.level === level
    );
  }),
  claim('It reaches (\\d) of (\\d) replicas and needs (\\d)', (facts, count, total, needed) => {
    const side = listSide(facts, parseNames(facts.caption)[0] ?? 0);
    const quorumSize = (facts.ids.length + 1) / 2;
    return (
      [count, total, needed].join() === [side.length, facts.ids.length, quorumSize].join() && side.length < quorumSize
    );
  }),
  claim('Nothing was written', (facts) => facts.ids.every((id) => getStoredValue(facts, id) !== getLastValue(facts))),
  claim(
    'The writer got no answer, and cannot tell whether the write counts',
    ({ snapshot }) => snapshot.writeStatus === 'unknown',
  ),
  claim('It may take effect now, later or never', (facts) => !isLastWriteAtMajority(facts)),
  claim(
    'The writer got no answer, but the write took effect',
    (facts) => facts.snapshot.writeStatus === 'unknown' && isLastWriteAtMajority(facts),
  ),
];

export function choosePlan(seed: number, actionCount: number): Plan {
  const random = createRandom(seed);
  const members = random.pick([3, 3, 5]);
  const actions = Array.from({ length: actionCount }, (): Action => {
    const afterUs = random.below(random.pick([15_000, 50_000, 300_000]));
    return random.below(2) === 0
      ? { type: 'write', member: 1 + random.below(members), level: random.pick([...LEVELS, 'strong']), afterUs }
      : { type: 'cut', left: random.below(members), afterUs };
  });
  return { members, reads: 1, writes: 1, actions };
}

/** Checks each moment after each action of the plan. `origin` says where the plan comes from, such as its seed. */
export function visitLevels(oracle: Oracle, plan: Plan, origin: string): void {
  const ids = Array.from({ length: plan.members }, (_, i) => i + 1);
  const cluster = new RegisterCluster(plan.members);
  const actions: Action[] = [];
  const describeRun = (): string => `${origin}: #levels?view=${formatPlan({ ...plan, actions })}`;
  for (const action of plan.actions) {
    actions.push(action);
    const snapshots = [...cluster.play(actions)];
    for (const snapshot of snapshots) {
      const { headline, detail } = buildCaption(snapshot, actions.at(-1));
      oracle.check(LEVELS_CLAIMS, `${headline} ${detail}`, { ids, actions, snapshot }, describeRun);
    }
    const facts = { ids, actions, snapshot: snapshots.at(-1) as RegisterSnapshot };
    if (
      ids.some((id) => listSide(facts, id).some((other) => getStoredValue(facts, id) !== getStoredValue(facts, other)))
    )
      throw new Error(`Playback ends while connected replicas differ. ${describeRun()}`);
  }
}

interface QuorumFacts {
  readonly sizes: { readonly members: number; readonly reads: number; readonly writes: number };
  /** The fraction of all read quorums that share no replica with one write quorum. */
  readonly missFraction: number;
}

export const QUORUM_CLAIMS: readonly Claim<QuorumFacts>[] = [
  claim('Every read finds the newest write', ({ missFraction }) => missFraction === 0),
  claim(
    '(\\d+) of 100 reads can miss the newest write',
    ({ missFraction }, percent) => missFraction > 0 && Math.round(100 * missFraction) === Number(percent),
  ),
  claim(
    'R \\+ W = (\\d+) is (not )?more than N = (\\d), so (?:each read asks at least one|a read may ask only) .*',
    ({ sizes: { members, reads, writes }, missFraction }, sum, negation, total) =>
      Number(sum) === reads + writes && Number(total) === members && (negation === undefined) === (missFraction === 0),
  ),
];

export function visitQuorums(oracle: Oracle, members: number): void {
  const subsets = Array.from({ length: 2 ** members }, (_, bits) => bits);
  for (let reads = 1; reads <= members; reads++) {
    const readQuorums = subsets.filter((bits) => bits.toString(2).replaceAll('0', '').length === reads);
    for (let writes = 1; writes <= members; writes++) {
      const missFraction = readQuorums.filter((bits) => bits % 2 ** writes === 0).length / readQuorums.length;
      const { headline, detail } = describeQuorums(members, reads, writes);
      const sizes = { members, reads, writes };
      oracle.check(QUORUM_CLAIMS, `${headline} ${detail}`, { sizes, missFraction }, () => JSON.stringify(sizes));
    }
  }
}
