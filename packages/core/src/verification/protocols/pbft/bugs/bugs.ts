/**
 * Injected bugs in PBFT. Each bug disables one protocol rule in every correct member. The cluster also has as many
 * Byzantine members as it can tolerate. In each definition, `breaks` describes the bug, `change` injects it, and
 * `directed` names the special scenario required to expose it. A bug's name begins with the ID of the rule that it
 * violates (see zoo/README.md), and `extraRules` lists any further violated rules.
 */

import { skipDiskOperations } from '../../zoo/broken-parts.ts';
import { defineBugs, throwingSchedule } from '../../zoo/bug.ts';
import { generalPbft, pbftHighLatency } from '../searches.ts';
import type { PbftSimulationOptions, PbftTypes } from '../types.ts';
import { forgedProof, starvedClient, unawareMember } from './schedules.ts';

const PBFT_PAPER = 'Castro and Liskov, "Practical Byzantine fault tolerance" (OSDI 1999)';
export const PBFT_BUGS = defineBugs<PbftSimulationOptions, PbftSimulationOptions, PbftTypes>(
  { applyChange: (change) => change, createScenario: generalPbft },
  {
    'b1-accepts-a-second-proposal': {
      breaks: 'a member accepts several batches for one sequence number',
      source: `${PBFT_PAPER}, §4.2`,
      change: { rules: { mayAccept: () => true } },
    },
    'b1-two-thirds-are-a-quorum': {
      extraRules: ['B4'],
      breaks: '2f of 3f + 1 members are a quorum, so two quorums may share only faulty members',
      source: `${PBFT_PAPER}, §3`,
      change: { rules: { quorum: (_, faults) => 2 * faults } },
    },
    'b2-believes-the-new-view': {
      breaks: "a member trusts the primary's summary of a new view instead of computing it",
      source: `${PBFT_PAPER}, §4.4`,
      change: { rules: { checksNewView: () => false } },
    },
    'b3-believes-view-changes': {
      breaks: 'signed view changes are accepted without checking their proofs',
      source: `${PBFT_PAPER}, §4.4`,
      change: { rules: { checksProofs: () => false } },
      directed: {
        why: 'a forged proof must reach the next primary while only one correct member has executed the batch',
        schedule: throwingSchedule('Agreement', forgedProof),
      },
    },
    'b4-counts-messages': {
      breaks: 'a quorum counts votes, even if one member sent them all',
      source: `${PBFT_PAPER}, §4.2`,
      change: { rules: { voters: (members) => members.length } },
    },
    'b5-numbers-without-end': {
      breaks: 'a primary may use any sequence number: there is no high watermark',
      source: `${PBFT_PAPER}, §4.2`,
      change: { rules: { isWithin: (sequence, stable) => sequence > stable } },
    },
    'b6-one-makes-it-stable': {
      breaks: 'a checkpoint is stable as soon as one member says so',
      source: `${PBFT_PAPER}, §4.3`,
      change: { rules: { stableQuorum: () => 1 } },
    },
    'b6-no-state-transfer': {
      breaks: 'a member that missed a stable checkpoint waits for batches that are gone',
      source: `${PBFT_PAPER}, §4.6`,
      change: { rules: { transfersState: () => false } },
    },
    'b7-executes-repeats': {
      breaks: 'a duplicate request is executed again',
      source: `${PBFT_PAPER}, §4.1`,
      change: { rules: { isNew: () => true } },
    },
    'b7-replies-outside-the-checkpoint': {
      breaks: 'the last replies are not part of the checkpoint, so a member that fetched its state executes duplicates',
      source: `${PBFT_PAPER}, §4.3`,
      change: { rules: { keepsReplies: () => false } },
    },
    'b8-time-out-stays': {
      breaks: 'the timeout does not grow from view to view',
      source: `${PBFT_PAPER}, §4.4: liveness`,
      change: { rules: { timeoutUs: (viewTimeoutUs) => viewTimeoutUs } },
      directed: {
        why: 'in the default scenario, the initial timeout is long enough once the faults have ended',
        search: pbftHighLatency,
      },
    },
    'b8-joins-nobody': {
      breaks: 'a member leaves a view only on its own timeout, however many others have left',
      source: `${PBFT_PAPER}, §4.4: liveness`,
      change: { rules: { joins: () => false } },
      directed: {
        why: 'every member eventually hears of a request, so leaving late only costs time',
        schedule: throwingSchedule('Liveness', unawareMember),
      },
    },
    'b9-believes-the-first-reply': {
      breaks: 'a client trusts the first reply',
      source: `${PBFT_PAPER}, §4.1`,
      change: { rules: { replies: () => 1 } },
    },
    'b10-any-progress-will-do': {
      breaks: 'any executed request resets the timeout, so a primary can ignore one client for ever',
      source: 'Clement and others, "Making Byzantine fault tolerant systems tolerate Byzantine faults" (NSDI 2009)',
      change: { rules: { waitsFromUs: (sinceUs, progressUs) => Math.max(sinceUs, progressUs) } },
      directed: {
        why: 'in the default scenario, Byzantine members treat all clients alike',
        schedule: throwingSchedule('Liveness', starvedClient),
      },
    },
    'b11-reads-without-order': {
      breaks: 'a member answers reads at once from its own state',
      source:
        'Berger, Reiser and Bessani, "Making reads in BFT state machine replication fast, linearizable, and live" (SRDS 2021)',
      change: { readsUnordered: true },
    },
    'r2-pbft-speaks-before-it-is-durable': {
      extraRules: ['R24'],
      breaks: 'fsync does nothing, so after a power loss a member has forgotten what it signed',
      source: 'zoo rule R2; consensus/pbft/SPEC.md lists what must be durable',
      change: {
        disk: skipDiskOperations(({ type }) => type === 'sync'),
      },
    },
  },
);
