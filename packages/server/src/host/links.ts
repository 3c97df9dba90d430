/** Injects faults into a member's peer links. Used only if the member allows fault injection. */
import type { ByzantineFault } from '@polder/core/internal';
import type { Faults, LinkFault, LinkRule } from '../transport/link-faults.ts';
import type { PeerTransport } from '../transport/peer-transport.ts';
import type { ClusterMembers } from './membership/cluster-members.ts';

/** The key in `activeRules` of the Byzantine fault (mode `lie`), which affects all outgoing links. */
const BYZANTINE_KEY = 'all out';

export function createLinkFaults(
  clusterMembers: ClusterMembers,
  self: { readonly id: number },
  transport: PeerTransport,
  injectByzantineFault: (fault: ByzantineFault | null) => void,
): Faults {
  const activeRules = new Map<string, LinkRule>();
  const setByzantineFault = (rule: LinkRule | null): void => {
    if (rule === null && !activeRules.has(BYZANTINE_KEY)) return;
    injectByzantineFault(rule?.lie ?? null);
    if (rule === null) activeRules.delete(BYZANTINE_KEY);
    else activeRules.set(BYZANTINE_KEY, rule);
  };
  return {
    apply: (rules) => {
      for (const rule of rules) {
        if (rule.mode === 'lie') {
          setByzantineFault(rule);
          continue;
        }
        if (rule.mode === 'clear' && rule.peer === '*') setByzantineFault(null);
        for (const { id, name } of clusterMembers.members) {
          if (id === self.id || (rule.peer !== '*' && rule.peer !== name)) continue;
          transport.setLink(id, rule.direction, toLinkFault(rule));
          for (const direction of rule.direction === 'both' ? ['in', 'out'] : [rule.direction]) {
            if (rule.mode === 'clear') activeRules.delete(`${name} ${direction}`);
            else activeRules.set(`${name} ${direction}`, rule);
          }
          transport.setLinkBroken(
            id,
            ['in', 'out'].some((direction) => activeRules.get(`${name} ${direction}`)?.mode === 'break'),
          );
        }
      }
    },
    list: () => [...activeRules].map(([link, rule]) => `${link} ${describeRule(rule)}`),
  };
}

function toLinkFault(rule: LinkRule): LinkFault {
  switch (rule.mode) {
    case 'block':
      return { type: 'block' };
    case 'delay':
      return { type: 'delay', delayMs: rule.delayMs ?? 0 };
    case 'drop':
      return { type: 'drop', rate: rule.dropRate ?? 0 };
    default:
      return { type: 'clear' };
  }
}

function describeRule(rule: LinkRule): string {
  if (rule.mode === 'lie') return `lies: ${rule.lie}`;
  if (rule.mode === 'delay') return `delay ${rule.delayMs ?? 0} ms`;
  return rule.mode === 'drop' ? `drop ${rule.dropRate ?? 0}` : rule.mode;
}
