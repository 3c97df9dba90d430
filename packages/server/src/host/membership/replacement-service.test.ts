import { PolderError } from '@polder/core/internal';
import { expect, test, vi } from 'vitest';
import { ReplacementService } from './replacement-service.ts';

test.each(['CorruptLog', 'DirectoryLost', 'LostEntries'])(
  'a member whose registers fail with %s asks for its replacement at every check',
  async (code) => {
    const members = [1, 2, 3].map((id) => ({ id, name: `m${id}` }));
    const admission = { setOwnReplacement: () => {}, resendHandshakes: vi.fn() };
    const host = {
      options: { autoReplace: true, members, self: members[0], logger: { warn: () => {} }, clock: { nowMs: () => 0 } },
      clusterMembers: { members },
      status: () => ({ phase: 'running', role: 'follower', leader: 2, configuration: { members: [] } }),
      admission,
    };
    const disk = { identity: { directory: 7 }, onLost: () => {}, updateIdentityDurably: async () => true };
    const service = new ReplacementService(host as never, disk as never, {});
    service.setRegistersFailureSource(() => new PolderError(code, 'The registers have failed.'));
    const every = vi.fn();
    service.start({ every });
    for (const count of [1, 2]) {
      every.mock.calls[0]?.[1]();
      await expect.poll(() => admission.resendHandshakes.mock.calls.length).toBe(count);
    }
  },
);
