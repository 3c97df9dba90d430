import { raft, scenario } from '@polder/core/simulation';
import { expect, test, vi } from 'vitest';
import { withObserver } from './member-observer.ts';

test('withObserver forwards the seed, the member count and the scenario version (edition) to `replicas`', () => {
  const createProtocol = vi.fn(() => raft(3));
  const { replicas } = withObserver(scenario({ replicas: createProtocol, edition: 2 }).spec, () => null).options;
  if (typeof replicas === 'function') replicas(7, 3, 1);
  expect(createProtocol).toHaveBeenLastCalledWith(7, 3, 1);
});
