import { expect, it } from 'vitest';
import { type Message, participants, type Self } from '../participants/index.ts';
import type { RunReport } from '../search/run-state.ts';
import { scenario } from '../search/scenario.ts';
import { directWorkload } from './workload.ts';

/** Runs three members without faults. If `getRedirectTarget` returns null, the member accepts the operation. */
function runWithRedirects(getRedirectTarget: (member: number) => number | null): RunReport {
  const create = (self: Self<Message>) => ({
    state: null,
    onStart: () => {},
    onMessage: () => {},
    onOperation(id: number): void {
      const redirectTarget = getRedirectTarget(self.member);
      if (redirectTarget === null) self.ok(id, self.member);
      else self.fail(id, 'not the leader', redirectTarget);
    },
  });
  const replicas = participants({ name: 'led', members: 3, messages: [], create });
  return scenario({ replicas, faultPhaseUs: 500_000, timeScaleUs: 1_000 })
    .workload(directWorkload('reads', 'none', () => ({ f: 'read', key: '', value: null })))
    .record(1);
}

it('clients follow a redirect without starting a new operation', () => {
  const { operations, history } = runWithRedirects((member) => (member === 2 ? null : 2));
  expect(operations.ok).toBeGreaterThan(50);
  // The few failures come from members that are still starting. Such members reject without a redirect.
  expect(operations.fail).toBeLessThanOrEqual(3);
  expect(new Set(history.flatMap(({ type, value }) => (type === 'ok' ? [value] : [])))).toEqual(new Set([2]));
});

it('an operation fails if members redirect it in a loop, or reject it without a redirect', () => {
  for (const redirect of [(member: number) => 1 + (member % 3), () => 0]) {
    const { operations, violation } = runWithRedirects(redirect);
    expect(operations).toMatchObject({ ok: 0, info: 0 });
    expect(operations.fail).toBeGreaterThan(50);
    expect(violation?.rule).toBe('Liveness');
  }
});

it('a redirect cannot name a member that does not exist', () => {
  expect(runWithRedirects(() => 4).violation).toMatchObject({ rule: 'No crash' });
});
