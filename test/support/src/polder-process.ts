/** Starts the members of a `ProcessCluster` as `polder serve` processes from a built checkout. */
import { resolve } from 'node:path';
import { fileURLToPath } from 'node:url';
import { setLinks } from './links.ts';
import { ProcessCluster, type ServerProgram } from './process-cluster.ts';

const CHECKOUT = fileURLToPath(new URL('../../..', import.meta.url));
const BIN = 'packages/cli/bin/polder.js';

/** The path of this checkout's `polder` command. */
export const POLDER = findPolderCommand();

export function findPolderCommand(checkout = CHECKOUT): string {
  return resolve(checkout, BIN);
}

export interface PolderProgramOptions {
  /** The path of the built checkout to start Polder from. Default: this checkout. */
  readonly checkout?: string | undefined;
  readonly nodeFlags?: readonly string[];
  /** Returns extra flags for a member. `root` is a directory for files that the whole cluster shares. */
  readonly getExtraFlags?: (member: string, root: string) => readonly string[];
}

export function polderProgram({ checkout, nodeFlags = [], getExtraFlags }: PolderProgramOptions): ServerProgram {
  return {
    name: 'polder',
    command: ({ name, directory }, cluster) => {
      const members = cluster.members.map(
        (each) => `${each.name}=${each.id}@${each.host}:${each.peerPort}/${each.address}`,
      );
      const flags = ['--name', name, '--members', members.join(','), '--data', directory, '--log-level', 'warn'];
      const extraFlags = getExtraFlags?.(name, cluster.directory) ?? [];
      return [process.execPath, ...nodeFlags, findPolderCommand(checkout), 'serve', ...flags, ...extraFlags];
    },
  };
}

/** Starts three members that support `isolate` and `setLinks`. */
export function startBreakablePolder(): Promise<ProcessCluster> {
  const program: ServerProgram = {
    ...polderProgram({ getExtraFlags: () => ['--breakable'] }),
    setIsolated: (member, isIsolated) => setLinks(member, isIsolated ? 'block' : 'clear'),
  };
  return ProcessCluster.launch(program, 3);
}
