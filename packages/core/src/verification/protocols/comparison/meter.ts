/** Counts the messages and bytes that a protocol sends, and the disk syncs that it makes. */
import type { World } from '../../../world/world.ts';
import type { Protocol, ProtocolTypes } from '../../simulation/protocol.ts';
import type { Simulation } from '../../simulation/simulation.ts';

export interface Traffic {
  readonly messages: number;
  readonly bytes: number;
  readonly syncs: number;
}

export class Meter {
  #messages = 0;
  #bytes = 0;
  #syncs = 0;

  get traffic(): Traffic {
    return { messages: this.#messages, bytes: this.#bytes, syncs: this.#syncs };
  }

  /** Wraps a protocol so that this meter counts its members' syncs. */
  wrap<Types extends ProtocolTypes>(protocol: Protocol<Types>): Protocol<Types> {
    return {
      ...protocol,
      begin: (context) => {
        const run = protocol.begin(context);
        const createProcess = run.createProcess.bind(run);
        run.createProcess = (environment) =>
          createProcess({ ...environment, world: this.#countSyncs(environment.world) });
        return run;
      },
    };
  }

  observeNetwork(simulation: Simulation<ProtocolTypes>): void {
    simulation.network.observer = {
      onSent: (_from, _to, frame) => {
        this.#messages++;
        this.#bytes += frame.length;
      },
      onCopy: () => {},
    };
  }

  #countSyncs({ clock, network, random, disk }: World): World {
    return {
      clock,
      network,
      random,
      disk: {
        submit: (token, operation) => {
          if (operation.type === 'sync') this.#syncs++;
          disk.submit(token, operation);
        },
      },
    };
  }
}
