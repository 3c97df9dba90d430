/** Observes the members of any simulated protocol: their messages, timers and status. */
import type { Protocol, ProtocolTypes, Spec } from '@polder/core/simulation';

export interface MemberObserver {
  /** Called when a frame has been handed to the network. */
  onSent(from: number, to: number, frame: Uint8Array): void;
  /** Called when a member sets its single timer, with the delay in microseconds. */
  onTimerSet(member: number, delayUs: number): void;
  /** Called when a member has processed a batch of input. */
  onBatchProcessed(member: number): void;
}

/** Returns the same spec, with members that report to the currently attached observer. */
export function withObserver<Types extends ProtocolTypes>(
  spec: Spec<Types>,
  getObserver: () => MemberObserver | null,
): Spec<Types> {
  const { replicas } = spec.options;
  const getProtocol = typeof replicas === 'function' ? replicas : () => replicas;
  const options = {
    ...spec.options,
    replicas: (seed: number, members?: number, edition?: number) =>
      instrumentProtocol(getProtocol(seed, members, edition), getObserver),
  };
  return { ...spec, options };
}

function instrumentProtocol<Types extends ProtocolTypes>(
  protocol: Protocol<Types>,
  getObserver: () => MemberObserver | null,
): Protocol<Types> {
  return {
    ...protocol,
    begin(context) {
      const run = protocol.begin(context);
      const create = run.createProcess.bind(run);
      run.createProcess = (environment) => {
        const { member, world } = environment;
        const { clock } = world;
        const send = (to: number, frame: Uint8Array): void => {
          world.network.send(to, frame);
          getObserver()?.onSent(member, to, frame);
        };
        const wakeAt = (atUs: number): void => {
          clock.wakeAt(atUs);
          getObserver()?.onTimerSet(member, atUs - clock.monotonicUs());
        };
        const { disk, random } = world;
        const observedWorld = { disk, random, network: { send }, clock: { ...clock, wakeAt } };
        const process = create({ ...environment, world: observedWorld });
        const processBatch = process.turn.bind(process);
        process.turn = () => {
          processBatch();
          getObserver()?.onBatchProcessed(member);
        };
        return process;
      };
      return run;
    },
  };
}
