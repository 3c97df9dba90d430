/**
 * Validators for the simulator's arguments. They use duck typing, because a scenario may load another copy of this
 * package.
 */
import { checkArgument, createValidator, OBJECT, objectWith } from '../../base/argument-checks.ts';

export const MAX_MEMBERS = 31;

export const MEMBER_COUNT = createValidator(
  (value) => Number.isInteger(value) && Number(value) >= 1 && Number(value) <= MAX_MEMBERS,
  `a number of members from 1 to ${MAX_MEMBERS}`,
);
export const MICROSECONDS = createValidator(
  (value) => typeof value === 'number' && value >= 0,
  'a number of microseconds',
);
export const PROTOCOL = objectWith(
  'a protocol, such as raft(5) or the result of participants() or await program()',
  'begin',
  'members',
);
export const WORKLOAD = objectWith('a workload, such as kv.registers()', 'begin', 'next');
export const FAULT_SOURCE = createValidator(
  (value) => typeof Object(value).plan === 'function',
  'a fault, such as crash() or network.any()',
);
export const SPEC = objectWith('the spec field of a scenario', 'options', 'checks');
export const TRACE = objectWith('a trace, as returned by parseTrace()', 'seed', 'script');
export const REPORT = objectWith('a report, as returned by scenario.run()', 'violations', 'sometimes');

/** Checks the arguments of a function such as `raft(5, options)`. Throws `InvalidArgument`. */
export function checkProtocolArguments(name: string, members: number, options: object): void {
  checkArgument(MEMBER_COUNT, members, 'members', `${name}(5)`);
  checkArgument(OBJECT, options, 'options', `${name}(5, {})`);
}
