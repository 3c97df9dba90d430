import type { Command } from 'commander';
import type { Terminal } from './terminal.ts';

type AddCommands = (program: Command, terminal: Terminal, setExit: (code: number) => void) => void;

/** Commands that are loaded together. */
export interface CommandGroup {
  readonly heading: string;
  readonly commands: readonly string[];
  readonly load: () => Promise<AddCommands>;
}

const RUN_HEADING = 'Commands to run a cluster:';
const USE_HEADING = 'Commands to use it:';
export const FAULT_INJECTION_HEADING = 'Commands to break it:';

/**
 * Commands that run, use or break a cluster. Each command loads only its own group, so that a member, for example,
 * spends no memory or startup time on the simulator.
 */
export const CLUSTER_COMMAND_GROUPS: readonly CommandGroup[] = [
  { heading: RUN_HEADING, commands: ['up'], load: async () => (await import('./up/program.ts')).addUpCommand },
  { heading: RUN_HEADING, commands: ['status'], load: async () => (await import('./cluster/program.ts')).addStatus },
  {
    heading: RUN_HEADING,
    commands: ['member', 'transfer'],
    load: async () => (await import('./member/program.ts')).addMemberCommands,
  },
  {
    heading: RUN_HEADING,
    commands: ['snapshot'],
    load: async () => (await import('./snapshot/program.ts')).addSnapshotCommand,
  },
  { heading: RUN_HEADING, commands: ['serve'], load: async () => (await import('./serve/program.ts')).addServeCommand },
  {
    heading: RUN_HEADING,
    commands: ['reset-password'],
    load: async () => (await import('./access/program.ts')).addResetPassword,
  },
  {
    heading: USE_HEADING,
    commands: ['get', 'put', 'del', 'txn', 'watch', 'compact'],
    load: async () => (await import('./kv/program.ts')).addKvCommands,
  },
  { heading: USE_HEADING, commands: ['copy'], load: async () => (await import('./commands/copy.ts')).addCopy },
  {
    heading: USE_HEADING,
    commands: ['queues'],
    load: async () => (await import('./queues/program.ts')).addQueuesCommand,
  },
  {
    heading: USE_HEADING,
    commands: ['job'],
    load: async () => (await import('./queues/job-program.ts')).addJobCommands,
  },
  {
    heading: USE_HEADING,
    commands: ['lease'],
    load: async () => (await import('./lease/program.ts')).addLeaseCommands,
  },
  {
    heading: USE_HEADING,
    commands: ['lock', 'elect'],
    load: async () => (await import('./lock/program.ts')).addLockCommands,
  },
  {
    heading: USE_HEADING,
    commands: ['read', 'write', 'registers'],
    load: async () => (await import('./registers/program.ts')).addRegisterCommands,
  },
  {
    heading: FAULT_INJECTION_HEADING,
    commands: ['tour'],
    load: async () => (await import('./tour/program.ts')).addTour,
  },
  {
    heading: FAULT_INJECTION_HEADING,
    commands: ['fail', 'recover', 'pause', 'resume', 'partition', 'break', 'heal', 'slow', 'lossy', 'corrupt'],
    load: async () => (await import('./cluster/program.ts')).addFaults,
  },
];
