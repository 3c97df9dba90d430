import { expect, test } from 'vitest';
import { parseLinkRules } from '../api/http/faults.ts';
import type { PeerTransport } from '../transport/peer-transport.ts';
import { createLinkFaults } from './links.ts';
import type { ClusterMembers } from './membership/cluster-members.ts';

const NAMES = ['a', 'b', 'c'];

/** Creates the fault injector of member `a`. `effects` records what reached the transport and the driver. */
function createFaultInjector() {
  const effects: unknown[] = [];
  const members = { members: NAMES.map((name, index) => ({ name, id: index + 1 })) } as unknown as ClusterMembers;
  const brokenLinks = new Set<number>();
  const transport = {
    setLink: (...link: unknown[]) => effects.push(link),
    setLinkBroken: (peer: number, isBroken: boolean) => (isBroken ? brokenLinks.add(peer) : brokenLinks.delete(peer)),
  } as unknown as PeerTransport;
  const faults = createLinkFaults(members, { id: 1 }, transport, (fault) => void effects.push(fault));
  const apply = (...rules: readonly object[]): void => faults.apply(parseLinkRules(JSON.stringify(rules), NAMES));
  return { apply, effects, brokenLinks, list: () => faults.list() };
}

test('delay and drop rules apply to the links they name, and later rules replace earlier ones', () => {
  const { apply, effects, list } = createFaultInjector();
  apply({ peer: '*', direction: 'out', mode: 'delay', delayMs: 20 });
  apply({ peer: 'c', direction: 'both', mode: 'drop', dropRate: 0.5 });
  expect(effects).toEqual([
    [2, 'out', { type: 'delay', delayMs: 20 }],
    [3, 'out', { type: 'delay', delayMs: 20 }],
    [3, 'both', { type: 'drop', rate: 0.5 }],
  ]);
  expect(list()).toEqual(['b out delay 20 ms', 'c out drop 0.5', 'c in drop 0.5']);
});

test('clearing all links ends a Byzantine fault, but clearing a single link does not', () => {
  const { apply, effects, list } = createFaultInjector();
  apply({ peer: '*', direction: 'out', mode: 'lie', lie: 'silent' }, { peer: 'b', direction: 'both', mode: 'clear' });
  expect(list()).toEqual(['all out lies: silent']);
  apply({ peer: '*', direction: 'both', mode: 'clear' });
  expect([list(), effects.filter((effect) => !Array.isArray(effect))]).toEqual([[], ['silent', null]]);
});

test.each([
  { mode: 'delay', delayMs: 60_001 },
  { mode: 'delay' },
  { mode: 'drop', dropRate: -0.1 },
  { mode: 'lie', lie: 'unknown' },
  { mode: 'unknown' },
])('the invalid rule %j causes the whole request to be rejected', (invalid) => {
  const { apply, effects } = createFaultInjector();
  const link = { peer: 'b', direction: 'in' };
  const error = { code: 'InvalidLinks', message: expect.stringContaining('rule 1') };
  expect(() => apply({ ...link, mode: 'block' }, { ...link, ...invalid })).toThrow(expect.objectContaining(error));
  expect(effects).toEqual([]);
});

test('a link stays broken until no rule for either direction breaks it', () => {
  const { apply, brokenLinks } = createFaultInjector();
  apply({ peer: 'b', direction: 'both', mode: 'break' }, { peer: 'b', direction: 'in', mode: 'clear' });
  expect([...brokenLinks]).toEqual([2]);
  apply({ peer: '*', direction: 'both', mode: 'clear' });
  expect([...brokenLinks]).toEqual([]);
});
