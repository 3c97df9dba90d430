/** The contract between a simulated process and the sockets, servers and channels that it opens. */
import { AsyncResource } from 'node:async_hooks';
import type { Server } from 'node:net';
import type { Host } from '../../runtime/host.ts';
import { NotSimulated } from '../not-simulated.ts';
import type { Endpoint } from './host-names.ts';
import type { Network } from './network.ts';

/**
 * An open resource of a process. It adds itself to `Context.handles` when it opens, and removes itself when it closes.
 */
export interface Handle {
  /** Whether the handle keeps the process alive. */
  keepsAlive(): boolean;
  /** Closes the resource as the kernel would, without running application code. Called when the process has ended. */
  closeResource(): void;
  /**
   * Frees native resources. Called after the member has handled its last simulation event. In contrast, `closeResource`
   * may be called in the middle of an event.
   */
  freeNativeResources?(): void;
}

export interface Context {
  /** The simulated machine (member) that runs this process. Timers set through it end with the process. */
  readonly host: Host;
  readonly network: Network;
  readonly handles: Set<Handle>;
  /** Called before a network event reaches the program, so that errors are attributed to the right process. */
  readonly enterProcess: () => void;
  /** Whether this process is a scenario's client. If so, `localhost` reaches servers on any address of its member. */
  readonly isClient?: boolean;
  /** Set in a `node:cluster` worker, whose servers share their ports with the other workers. */
  readonly onListening?: ((server: Server, endpoint: Endpoint) => void) | undefined;
}

export type Dispatch = <T>(event: () => T) => T;

/** Captures the current async context. Returns a function that delivers events to the program in that context. */
export function createDispatcher(context: Context): Dispatch {
  const resource = new AsyncResource('SIMULATED', { requireManualDestroy: true });
  return (event) => {
    context.enterProcess();
    return resource.runInAsyncScope(event);
  };
}

/** Returns the callback among the arguments of a call. */
export function findCallback<Callback = () => void>(args: readonly unknown[]): Callback | undefined {
  return args.findLast((argument) => typeof argument === 'function') as Callback | undefined;
}

/** Returns the first argument that is an object, or `{}` if there is none. */
export function findOptions<Options = object>(args: readonly unknown[]): Options {
  return (args.find((argument) => typeof argument === 'object' && argument !== null) ?? {}) as Options;
}

/** Makes a class callable without `new`, like Node's older classes. */
export function makeCallable<Class extends new (...args: never[]) => object>(RealClass: Class): Class {
  const apply = (_: Class, self: object, args: unknown[]): object => {
    if (!Object.prototype.isPrototypeOf.call(RealClass.prototype, self)) return Reflect.construct(RealClass, args);
    throw new NotSimulated(
      `\`${RealClass.name}.call(this)\``,
      'only `class … extends` can inherit from the simulated class',
    );
  };
  return new Proxy(RealClass, { apply });
}
