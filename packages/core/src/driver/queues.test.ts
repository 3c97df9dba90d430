import { expect, it, vi } from 'vitest';
import { rejectEarly } from './queues.ts';

it('a member that is still opening its log rejects a membership change', () => {
  const onChanged = vi.fn();
  rejectEarly({ type: 'change', id: 7, changes: [] }, { onChanged } as never);
  expect(onChanged.mock.calls).toEqual([[7, { type: 'rejected', reason: 'NotLeader' }]]);
});
