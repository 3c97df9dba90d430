import { optionsToRejoin } from '../../host/membership/self-replacement.ts';
import type { MemberEnvironment } from '../../host/options.ts';
import { type Member, type MemberConfig, startMember } from './member.ts';

/**
 * Runs a member in the simulator, and restarts it whenever it stops to replace itself. Resolves with the error that
 * stopped it for good, or with null if it was asked to stop. `onChange` gets the running member, or null between two.
 */
export async function runMember(
  config: MemberConfig,
  environment: MemberEnvironment,
  onChange: (member: Member | null) => void,
): Promise<Error | null> {
  const member = await startMember(config, environment);
  onChange(member);
  const error = await member.stopped;
  onChange(null);
  if (environment.signal?.aborted === true) return null;
  const rejoinConfig = optionsToRejoin(config, error);
  return rejoinConfig === null ? error : runMember(rejoinConfig, environment, onChange);
}
