/** The contract between a simulated process and the sockets, servers and channels that it opens. */
import { AsyncResource } from 'node:async_hooks';
import type { Server } from 'node:net';
import type { Host } from '../../runtime/host.ts';
import { NotSimulated } from '../not-simulated.ts';
import type { Endpoint } from './host-names.ts';
import type { Network } from './network.ts';

/** An open resource of a process. It adds itself to `handles` when it opens, and removes itself when it closes. */
export interface Handle {
  /** Whether the handle keeps the process alive. */
  keepsAlive(): boolean;
  /** Called when the process has ended. It closes as the kernel would, and runs no code of the program. */
  release(): void;
  /** Frees native resources. Called after the member's last event, whereas `release` may be called during one. */
  free?(): void;
}

export interface Context {
  /** The member, as this process sees it: its timers end with the process. */
  readonly host: Host;
  readonly network: Network;
  readonly handles: Set<Handle>;
  /** Called before an event of the network reaches the program, so that errors are blamed on the right process. */
  readonly enter: () => void;
  /** Whether this is a client of the scenario. Its `localhost` is its member, under any of the member's addresses. */
  readonly isClient?: boolean;
  /** Set in a worker of a cluster, whose servers share their ports with those of the other workers. */
  readonly onListening?: ((server: Server, at: Endpoint) => void) | undefined;
}

export type Wake = <T>(event: () => T) => T;

/** Returns a function that delivers an event to the program in the async context of the current call. */
export function wakeOf(context: Context): Wake {
  const resource = new AsyncResource('SIMULATED', { requireManualDestroy: true });
  return (event) => {
    context.enter();
    return resource.runInAsyncScope(event);
  };
}

/** Returns the callback among the arguments of a call. */
export function callbackIn<Callback = () => void>(args: readonly unknown[]): Callback | undefined {
  return args.findLast((argument) => typeof argument === 'function') as Callback | undefined;
}

/** Returns the first object among the arguments of a call, or an empty one. */
export function optionsIn<Options = object>(args: readonly unknown[]): Options {
  return (args.find((argument) => typeof argument === 'object' && argument !== null) ?? {}) as Options;
}

/** Lets a class be called without `new`, as Node's older classes can be. */
export function callable<Class extends new (...args: never[]) => object>(Real: Class): Class {
  const apply = (_: Class, self: object, args: unknown[]): object => {
    if (!Object.prototype.isPrototypeOf.call(Real.prototype, self)) return Reflect.construct(Real, args);
    throw new NotSimulated(
      `\`${Real.name}.call(this)\``,
      'only `class … extends` can inherit from the simulated class',
    );
  };
  return new Proxy(Real, { apply });
}
