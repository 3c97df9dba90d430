export { defaultFaultBudget, type FaultBudget } from './budget.ts';
export { clock, disk } from './disks-and-clocks.ts';
export {
  applyFault,
  describeFault,
  FAULTS,
  type Fault,
  type FaultField,
  type FaultType,
  getAffectedMembers,
  isRepair,
  type PartitionShape,
  type ShutdownMode,
} from './fault.ts';
export { aimAt } from './groups.ts';
export { Nemesis } from './nemesis.ts';
export { network } from './networks.ts';
export { partition } from './partitions.ts';
export * from './processes.ts';
export type { FaultAction, FaultContext, FaultSource, PlannedStep, RandomInt } from './source.ts';
