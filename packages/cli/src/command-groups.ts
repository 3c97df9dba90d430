import { CLUSTER_COMMAND_GROUPS, type CommandGroup, FAULT_INJECTION_HEADING } from './cluster-groups.ts';

const VERIFY_HEADING = 'Commands to verify histories and protocols:';

/** All commands, in the order in which `--help` lists them. */
export const GROUPS: readonly CommandGroup[] = [
  ...CLUSTER_COMMAND_GROUPS,
  {
    heading: FAULT_INJECTION_HEADING,
    commands: ['chaos'],
    load: async () => (await import('./chaos/program.ts')).addChaos,
  },
  { heading: VERIFY_HEADING, commands: ['lab'], load: async () => (await import('./lab/program.ts')).addLab },
  {
    heading: VERIFY_HEADING,
    commands: ['check'],
    load: async () => (await import('./commands/check-program.ts')).addCheck,
  },
  { heading: VERIFY_HEADING, commands: ['trace'], load: async () => (await import('./trace/command.ts')).addTrace },
  {
    heading: VERIFY_HEADING,
    commands: ['sim', 'hunt', 'replay', 'zoo'],
    load: async () => (await import('./simulate/commands.ts')).addSimulationCommands,
  },
  {
    heading: VERIFY_HEADING,
    commands: ['compare'],
    load: async () => (await import('./simulate/compare/program.ts')).addCompare,
  },
  { heading: VERIFY_HEADING, commands: ['plan'], load: async () => (await import('./plan/command.ts')).addPlan },
  {
    heading: VERIFY_HEADING,
    commands: ['maelstrom'],
    load: async () => (await import('./maelstrom/command.ts')).addMaelstrom,
  },
];
