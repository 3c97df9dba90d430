/** A cluster of real members as hosts of a scenario in `@polder/testing`. */
import { serialize } from 'node:v8';
import { ANYTHING, BOOLEAN, checkArgument, fields, oneOf } from '../../base/arguments.ts';
import { resolveOptions } from '../../host/options.ts';
import { checkRegistersSettings } from '../../registers/settings.ts';
import { MEMBER_COUNT } from './cluster.ts';
import type { MemberConfig, MemberOptions } from './member.ts';
import { MEMBER_OPTIONS } from './member-options.ts';

export interface SimulatedClusterOptions
  extends Pick<MemberOptions, 'leaseReads' | 'timing' | 'registers' | 'quotaBytes' | 'logLevel'> {
  /** The number of members, which run on the hosts `polder-1`, `polder-2` and so on. Default: 3. */
  readonly members?: number;
  /** Default: "raft". */
  readonly consensus?: 'raft' | 'paxos';
  /** Whether the members' processes, disks and clocks are exempt from faults. Their links can still fail. Default: false. */
  readonly reliable?: boolean;
}

export interface SimulatedCluster {
  /** For the option `hosts` of `program` or `simulate`. They form the group `polder`. */
  readonly hosts: Readonly<Record<string, SimulatedHost>>;
  /** The members' client addresses, for `connect`. */
  readonly endpoints: string[];
}

interface SimulatedHost {
  readonly file: URL;
  readonly args: readonly string[];
  readonly group: string;
  readonly needsMajority: boolean;
  readonly quiet: boolean;
  readonly reliable: boolean;
}

const CLIENT_PORT = 2379;
const PEER_PORT = 2380;
/** The compiled file, even if this module runs from its source. */
const PROGRAM = '../../../dist/embed/member/simulated-member.js';
const { registers, quotaBytes } = MEMBER_OPTIONS;
const OPTIONS = fields<SimulatedClusterOptions>({
  members: MEMBER_COUNT,
  consensus: oneOf('raft', 'paxos'),
  reliable: BOOLEAN,
  registers,
  quotaBytes,
  // `resolveOptions` checks these.
  leaseReads: ANYTHING,
  timing: ANYTHING,
  logLevel: ANYTHING,
});

/**
 * Describes a cluster for a scenario. Nothing starts until the scenario runs, and each seed gets a new cluster.
 *
 * @param options The number of members, the settings that they share, and their exposure to faults.
 */
export function simulatedCluster(options: SimulatedClusterOptions = {}): SimulatedCluster {
  checkArgument(OPTIONS, options, 'options', 'simulatedCluster({ members: 3 })');
  const { members: count = 3, reliable = false, ...shared } = options;
  resolveOptions({ ...shared, logLevel: shared.logLevel ?? 'silent' }, MEMBER_OPTIONS);
  checkRegistersSettings(shared.registers ?? {});
  const names = Array.from({ length: count }, (_, index) => `polder-${index + 1}`);
  const members = names.map((name, index) => {
    return { name, id: index + 1, peerHost: name, peerPort: PEER_PORT, clientHost: name, clientPort: CLIENT_PORT };
  });
  const toHost = (name: string): SimulatedHost => {
    const config: MemberConfig = {
      ...shared,
      name,
      members,
      dataDirectory: '/var/lib/polder',
      storage: 'memory',
      autoReplace: true,
      // Simulated power cuts tear only unsynced writes, so this loses nothing. Without it, a torn log beside a lost disk
      // would wait for an operator, and the scenario would blame the service.
      trustLog: true,
    };
    const file = new URL(PROGRAM, import.meta.url);
    // JSON would not preserve bytes.
    const args = [serialize(config).toString('base64')];
    return { file, args, group: 'polder', needsMajority: true, quiet: true, reliable };
  };
  return {
    hosts: Object.fromEntries(names.map((name) => [name, toHost(name)])),
    endpoints: names.map((name) => `${name}:${CLIENT_PORT}`),
  };
}
