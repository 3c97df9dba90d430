/** Lets the client's registers call a member in this process. A failed request is retried at that same member. */

import type { EmbeddedMember } from '../store/embedded-member.ts';
import { ClientError, misuseError } from '../support/error.ts';
import { LinkedController } from '../support/linked-controller.ts';
import type { CallEnvironment, MemberSource, RegisterConnection } from './member-source.ts';
import { RegisterOperations } from './operations.ts';

export function createOperations(
  member: EmbeddedMember,
  environment: CallEnvironment,
  prefix: string,
): RegisterOperations {
  const callRegisters = member.callRegisters?.bind(member);
  if (callRegisters === undefined)
    throw misuseError('This member does not serve store.registers. Pass a member of startMember().');
  const { clock, closeSignal } = environment;
  const connection: RegisterConnection = {
    call(method, message, { signal, timeoutMs }) {
      const controller = new LinkedController(closeSignal, signal);
      return callRegisters(method, message, controller.signal, timeoutMs).finally(() => controller.release());
    },
  };
  const source: MemberSource = {
    current: (tried) => (tried.size === 0 ? connection : null),
    async find(tried) {
      if (tried.size > 0) throw new ClientError('NoAnswer', 'notApplied', 'There is no other member to ask.');
      return connection;
    },
    toMemberTime: (_, monotonicMs) => BigInt(Math.ceil(clock.wallMs() + monotonicMs - clock.monotonicMs())),
    leave: () => {},
  };
  return new RegisterOperations(source, environment, prefix);
}
