import { checkArgument, STRING } from '../../../base/argument-checks.ts';
import { PolderError } from '../../../base/error.ts';
import { FAULT_SOURCE } from '../argument-validators.ts';
import { createFaultSource, type FaultAction, type FaultContext, type FaultSource } from './source.ts';

/**
 * Restricts a fault source to a group of members, as in `aimAt('polder', crash())`. A partition then cuts links between
 * the members of the group. Network conditions affect all links, so they cannot be aimed.
 */
export function aimAt(group: string, source: FaultSource, ...surplus: never[]): FaultSource {
  const usage = "aimAt('polder', crash())";
  if (surplus.length > 0 || Object.hasOwn(Object(source), 'swarm')) {
    const example = "swarm(aimAt('polder', crash()), aimAt('polder', pause()))";
    throw new PolderError('InvalidArgument', `\`aimAt\` takes one fault. Aim each by itself, as in ${example}.`);
  }
  checkArgument(STRING, group, 'group', usage);
  checkArgument(FAULT_SOURCE, source, 'source', usage);
  return createFaultSource(`${source.name} at ${group}`, source.weight, (context, randomInt) => {
    const ids = findGroup(context, group);
    const steps = source.plan({ ...context, ids, leader: () => context.leader(ids) }, randomInt);
    return steps.flatMap((step) => restrict(step.act, ids).map((act) => ({ ...step, act, among: ids })));
  });
}

function findGroup({ groups = [] }: FaultContext, name: string): readonly number[] {
  const group = groups.find((each) => each.name === name);
  if (group !== undefined) return group.members;
  const names = groups.map((each) => JSON.stringify(each.name)).join(', ') || 'none';
  throw new PolderError('InvalidArgument', `\`aimAt\` names the unknown group "${name}". The groups are: ${names}.`);
}

/** Translates the faults that name no member, and would otherwise hit all. */
function restrict(action: FaultAction, ids: readonly number[]): FaultAction[] {
  if (action.type === 'weather') {
    const message = 'A `network` fault affects all links, so `aimAt` cannot aim it. Use it without `aimAt`.';
    throw new PolderError('InvalidArgument', message);
  }
  if (action.type !== 'restartAll') return [action];
  const crashes = ids.map((member): FaultAction => ({ type: 'crash', member, power: action.how === 'power' }));
  return [...crashes, ...ids.map((member): FaultAction => ({ type: 'restart', member }))];
}
