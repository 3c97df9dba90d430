/** Starts a member that replicates a user-defined, disk-backed state machine. */

import { PolderError, protocolOf } from '@polder/core/internal';
import { DIRECTORY } from '../../../base/arguments.ts';
import { Host } from '../../../host/host.ts';
import type { StorageLocation } from '../../../host/hosted.ts';
import { type EmbeddedOptions, type MemberEnvironment, type Placement, resolveOptions } from '../../../host/options.ts';
import { machineKind } from '../../../storage/disk/state-kind.ts';
import { observeStart } from '../../cluster-observer.ts';
import { commandCodec } from '../codec/codec.ts';
import { resultCodec } from '../codec/result-codec.ts';
import { encodeCommand } from '../commands.ts';
import type { ApplyOutcome } from '../execution.ts';
import { checkedFactory } from '../machine-factory.ts';
import {
  type MachineOptions,
  REPLICATED_OPTIONS,
  REPORTED_METHODS,
  Replicated,
  UNSUPPORTED_OPTIONS,
  withSnapshotOptions,
} from '../replicated.ts';
import type { Query, QueryResult } from '../replicated-machine.ts';
import { SkippedEntries } from '../skipped-entries.ts';
import type { CodecsOption, DiskStateMachine, NotAsync } from '../state-machine.ts';
import { DiskMachine } from './disk-machine.ts';

export type OnDiskOptions<Command, Result, View> = EmbeddedOptions &
  Placement &
  CodecsOption<Command, Result, null> &
  MachineOptions<Command> & {
    /** Directory for the log and the state. */
    readonly dataDirectory: string;
    /** Creates a state machine. Polder then calls its `open` method with a directory. */
    readonly stateMachine: () => DiskStateMachine<Command, Result, View> &
      NotAsync<NoInfer<Result>, 'apply must not be asynchronous'>;
  };

const { compareStatesMs: _, verifyDeterminism: __, ...OPTIONS } = REPLICATED_OPTIONS;

export interface HostedOnDisk<Command, Result, View> {
  readonly host: Host<ApplyOutcome, Query<View>, QueryResult, DiskMachine<Command, Result, View>>;
  readonly member: Replicated<Command, Result, View>;
  /** Makes the consensus driver check again whether the state is corrupt, and whether it may apply entries. */
  readonly wake: () => void;
}

/** Starts the member. The caller must then call `host.finishStartup`. */
export async function startOnDiskHost<Command, Result, View>(
  options: OnDiskOptions<Command, Result, View>,
  environment: MemberEnvironment = {},
  { isSelfChecking = false } = {},
): Promise<HostedOnDisk<Command, Result, View>> {
  const resolved = resolveOptions(
    options,
    { ...OPTIONS, ...UNSUPPORTED_OPTIONS, dataDirectory: DIRECTORY },
    'stateMachine',
    'dataDirectory',
  );
  // Byzantine fault-tolerant protocols, which sign their messages, are not supported.
  if (protocolOf(options.consensus).signs) {
    const message = 'A disk-backed state machine needs consensus "raft" or "paxos". The member was not started.';
    throw new PolderError('InvalidOptions', message);
  }
  const { codecs = {}, version, skipEntries = [] } = options;
  const create = checkedFactory(options.stateMachine, 'open', 'apply', 'commit');
  const results = resultCodec(codecs.result);
  const skippedEntries = new SkippedEntries(skipEntries, resolved.dataDirectory);
  const observe = observeStart(resolved, REPORTED_METHODS);
  let wake = (): void => undefined;
  const createHosted = (location: StorageLocation) => {
    if (location === null) throw new Error('Expected a storage location, because dataDirectory is set.');
    const { directory, deliver } = location;
    // Despite its name, `onDamage` does nothing but schedule the consensus driver, so it can serve as `wake`.
    wake = location.onDamage;
    const machine = new DiskMachine({
      create,
      commands: commandCodec(codecs.command),
      resultCodec: results,
      wake,
      version,
      skippedEntries,
      directory,
      deliver,
      isSelfChecking,
    });
    return {
      machine,
      durable: machine,
      skippedEntries,
      revision: () => machine.appliedIndex(),
      close: () => machine.close(),
    };
  };
  const host = await Host.start<ApplyOutcome, Query<View>, QueryResult, DiskMachine<Command, Result, View>>(
    { ...resolved, state: machineKind(options.stateName), skipEntries },
    createHosted,
    withSnapshotOptions(options, environment),
  );
  const encodingOptions = { codec: codecs.command, check: options.check, isCommandRequired: true };
  const member = new Replicated<Command, Result, View>(host, {
    encode: (command) => encodeCommand(command, encodingOptions),
    decode: (result) => results.decode(result),
  });
  return { host, member: observe(member), wake };
}

/**
 * Like `startReplicated`, for a state machine that keeps its state in files. The state may be larger than memory, and
 * startup time does not grow with its size.
 */
export async function startReplicatedOnDisk<Command, Result, View>(
  options: OnDiskOptions<Command, Result, View>,
  environment: MemberEnvironment = {},
): Promise<Replicated<Command, Result, View>> {
  const { host, member } = await startOnDiskHost(options, environment);
  await host.finishStartup();
  return member;
}
