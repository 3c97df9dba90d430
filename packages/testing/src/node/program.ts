import { nextTick } from 'node:process';
import { argumentChecks } from '@polder/core/base/internal';
import type {
  ClientOperation,
  ClientResponse,
  Control,
  HostStates,
  Json,
  MemberGroup,
} from '@polder/core/simulation/internal';
import { createGlobalsRunner, withRealGlobals } from '../runtime/globals.ts';
import type { Host, Program, ProgramsOptions, States } from '../runtime/host.ts';
import { type AsyncProtocol, checkProtocolOptions, type ProgramTypes, programs } from '../runtime/protocol.ts';
import { ClientObserver } from './client-observer.ts';
import {
  type Application,
  type Harness,
  type LoadOptions,
  loadApplication,
  NO_HARNESS,
} from './modules/application.ts';
import { SourceLocations } from './modules/source-locations.ts';
import { Sources } from './modules/sources.ts';
import { loadToolchain } from './modules/toolchain.ts';
import type { Handle } from './network/context.ts';
import { createFetch } from './network/fetch.ts';
import { HostNames, isLoopback } from './network/host-names.ts';
import { Network } from './network/network.ts';
import { getFirstLine } from './network/segment.ts';
import { NotSimulated } from './not-simulated.ts';
import { type Executable, Machine } from './processes/machine.ts';
import { createSimulatorGlobal } from './simulator-global.ts';

/** The API of a simulated client. */
export interface Client {
  /** The member that the client reaches at `http://localhost`. Other members have URLs such as `http://member-2`. */
  readonly member: number;
  readonly fetch: typeof fetch;
  /** Returns the TCP ports on which the member listens now. */
  ports(): number[];
  /** Ends the operation as a definite failure: it did not take effect. */
  fail(reason: Json): never;
}

interface HostOptions {
  /** Whether the host's process, disk and clock are exempt from faults. Its links can still fail. Default: false. */
  readonly reliable?: boolean;
  /** A name that several hosts share, for `aimAt`. */
  readonly group?: string;
  /** Whether faults may damage the disks of only a minority of the host's `group`. Default: false. */
  readonly needsMajority?: boolean;
  /** Whether stories omit what the host does, and show only its faults and the calls to it. Default: false. */
  readonly quiet?: boolean;
}

/** A host that runs a separate Node program. */
export interface HostFile extends HostOptions, LoadOptions {
  readonly file: string | URL;
  readonly args?: readonly string[];
  readonly env?: Readonly<Record<string, string>>;
}

/**
 * A host that is implemented outside the simulator's module loader, such as a database server from a package. Its code
 * sees Node's real globals, so it must get time, random numbers, sockets and files through `host` and `load`.
 */
export interface HostService extends HostOptions {
  /** The kinds of bugs that a simulation cannot find with this host. They are listed in the final summary. */
  readonly blindSpots?: readonly string[];
  /** Called once by `program` with the host's member number, before any run. It may perform real I/O. */
  readonly prepare?: (member: number) => Promise<void>;
  /** Called at each start of the host. */
  readonly start: (node: {
    readonly host: Host;
    /** `load('node:net')` returns the simulated module. */
    readonly load: (name: string) => unknown;
    /** Registers the listener for commands of the `control` fault. */
    readonly onControl: (listener: (command: Control) => void) => void;
  }) => void | Promise<void>;
}

/** Options of `program`. `State` is what the program exposes with `globalThis.polder?.expose`. */
export interface ProgramOptions<State = unknown> extends LoadOptions {
  /** The number of members that run the program. Only they receive client operations. */
  readonly members: number;
  /**
   * Performs one client operation and returns its value. If this function throws, the outcome is unknown, except that a
   * refused connection counts as a definite failure.
   */
  readonly operation: (operation: ClientOperation, client: Client) => Promise<Json> | Json;
  /** The name of the protocol in traces. Default: the name of the file. */
  readonly name?: string;
  /** The arguments of a member's process, which it finds in `process.argv` after the file. */
  readonly args?: (member: number) => readonly string[];
  /** The environment of a member's process, in addition to `MEMBER` and `MEMBERS`. */
  readonly env?: (member: number) => Readonly<Record<string, string>>;
  /** A host name for a member, in addition to `member-1`, `member-2` and so on. Several members may share a name. */
  readonly hostname?: (member: number) => string;
  /** Additional hosts by name, each with its own program. Their member numbers follow those of `members`. */
  readonly hosts?: Readonly<Record<string, string | URL | HostFile | HostService>>;
  /** Invariants over the exposed states, checked after every event. Each returns true or describes the violation. */
  readonly always?: NonNullable<ProgramsOptions<ClientOperation, State>['always']>;
  /**
   * The convergence check for `eventually`. Returns null if the exposed states show that the members are idle and
   * agree. Otherwise describes why they have not converged.
   */
  readonly settled?: (states: States<State>, hosts: HostStates<State>) => string | null;
  /** Whether a member in this state is the leader. Required by faults that target leaders. */
  readonly leads?: (state: State) => boolean;
  /** Called with each line that a member prints, along with the virtual time. */
  readonly print?: (line: string) => void;
}

/** The `process` event that delivers the commands of the `control` fault to a `HostService`. */
const CONTROL_EVENT = Symbol('control');
/**
 * The number of event-loop iterations to wait after each event if HTTP/2 is in use. Node's HTTP/2 may be idle for two
 * iterations before it continues.
 */
const HTTP2_TICKS = 4;

/** What one member runs. */
interface MemberSpec extends HostOptions {
  readonly application: Application;
  readonly args: () => readonly string[] | undefined;
  readonly env: () => Readonly<Record<string, string>> | undefined;
}

/**
 * Returns a protocol to pass to `scenario`. Each member of the protocol runs the Node program in `file`.
 *
 * @param file The program's entry file, as a `file:` URL or as a path from the working directory.
 * @param options The members, the other hosts, and how clients perform an operation. `members` and `operation` are
 *   required.
 */
export async function program<State = unknown>(
  file: string | URL,
  options: ProgramOptions<State>,
): Promise<AsyncProtocol<ProgramTypes>> {
  const usage = "await program('server.js', { members: 1, operation: (operation, { fetch }) => … })";
  checkProtocolOptions(options, 'operation', usage);
  return programWithHarness(NO_HARNESS, file, options);
}

/** Like `program`, but wraps the members' program in a harness. */
export async function programWithHarness<State>(
  harness: Harness,
  file: string | URL,
  options: ProgramOptions<State>,
): Promise<AsyncProtocol<ProgramTypes>> {
  const { members, hosts = {} } = options;
  const memberNumbers = Array.from({ length: members }, (_, index) => index + 1);
  const quiet = Object.values(hosts).flatMap((host, index) =>
    (host as HostOptions).quiet === true ? [members + 1 + index] : [],
  );
  const names = new HostNames(
    [...memberNumbers.map((member) => options.hostname?.(member)), ...Object.keys(hosts)],
    quiet,
  );
  // All hosts share the compiled files. The next call reads them again, because they may have been edited.
  const sources = new Sources(await loadToolchain());
  const application = loadApplication(sources, file, options, harness);
  const memberSpecs: MemberSpec[] = [
    ...memberNumbers.map((member) => ({
      application,
      args: () => options.args?.(member),
      env: () => options.env?.(member),
    })),
    ...(await Promise.all(
      Object.entries(hosts).map((host, index) => loadHostSpec(sources, host, members + 1 + index)),
    )),
  ];
  const locations = new SourceLocations(sources);
  return programs<ClientOperation, State>({
    ...options,
    name: options.name ?? application.main.file.replace(/.*\/|\.\w+$/g, ''),
    members: memberSpecs.length,
    stopsGracefully: true,
    // Both run code of the scenario, which may keep notes for the invariants in its variables.
    sharesMemory: options.print !== undefined || Object.values(hosts).some((host) => 'start' in Object(host)),
    askedMembers: members,
    reliable: memberSpecs.flatMap(({ reliable }, index) => (reliable === true ? [index + 1] : [])),
    quiet,
    namedHosts: Object.fromEntries(Object.keys(hosts).map((name, index) => [name, members + 1 + index])),
    groups: listGroups(memberNumbers, hosts),
    blindSpots: [...new Set(Object.values(hosts).flatMap((host) => (host as HostService).blindSpots ?? []))],
    whereOf: (error) => locations.locateError(error),
    hostname: (member) => (member > members ? Object.keys(hosts)[member - members - 1] : options.hostname?.(member)),
    readable: getFirstLine,
    start: (host) => startMember(host, memberSpecs[host.member - 1] as MemberSpec, names, options, harness),
  });
}

/** Returns the group `members`, and the group of each host. A host without a `group` is one under its own name. */
function listGroups(members: readonly number[], hosts: NonNullable<ProgramOptions['hosts']>): MemberGroup[] {
  const groups = new Map<string, MemberGroup>([['members', { name: 'members', members }]]);
  for (const [index, [hostname, host]] of Object.entries(hosts).entries()) {
    const { group: name = hostname, needsMajority = false } = host as HostOptions;
    const others = groups.get(name)?.members ?? [];
    groups.set(name, { name, members: [...others, members.length + 1 + index], needsMajority });
  }
  return [...groups.values()];
}

async function loadHostSpec(
  sources: Sources,
  [name, hostOption]: readonly [string, string | URL | HostFile | HostService],
  member: number,
): Promise<MemberSpec> {
  const host =
    typeof hostOption === 'string' || hostOption instanceof URL ? ({ file: hostOption } as HostFile) : hostOption;
  const { reliable = false } = host;
  if ('start' in host) {
    await host.prepare?.(member);
    const executable: Executable = {
      file: name,
      run: ({ loadBuiltin, process }, processHost) =>
        host.start({
          host: processHost,
          load: loadBuiltin,
          onControl: (listener) => void process.on(CONTROL_EVENT, listener),
        }),
    };
    const getExecutable = (file: string): never => {
      throw new NotSimulated(`Starting ${file}`, `the host ${name} has no files`);
    };
    return {
      application: { main: executable, getExecutable },
      reliable,
      args: () => [],
      env: () => ({}),
    };
  }
  if (host.file === undefined)
    throw argumentChecks.invalidArgument(`The host "${name}" has no file`, "hosts: { ...cluster.hosts, db: 'db.js' }");
  return {
    application: loadApplication(sources, host.file, host),
    reliable,
    args: () => host.args,
    env: () => host.env,
  };
}

function startMember<State>(
  simulatorHost: Host,
  spec: MemberSpec,
  names: HostNames,
  options: ProgramOptions<State>,
  harness: Harness,
): Program {
  const { member } = simulatorHost;
  // The simulator fires timers inside a microtask, so defer each timer with `nextTick`. This preserves Node's order
  // after a timer: `nextTick` callbacks first, then promise callbacks.
  const host: Host = {
    ...simulatorHost,
    setTimer: (afterUs, callback) => simulatorHost.setTimer(afterUs, () => nextTick(callback)),
    passCrashPoint: (point, subject, onCrash) =>
      simulatorHost.passCrashPoint(point, subject, onCrash, () => machine.endAllProcesses()),
    createCallSiteReporter: () => clientObserver.clusters.filter(simulatorHost.createCallSiteReporter()),
  };
  const { network, clientObserver } = connectHarness(harness, host, names);
  const { polder, state, role } = createSimulatorGlobal(host, clientObserver);
  const env = { MEMBER: String(member), MEMBERS: String(options.members), ...spec.env() };
  const machine: Machine = new Machine({
    host,
    network,
    polder,
    main: { executable: spec.application.main, args: spec.args() ?? [], env },
    getExecutable: spec.application.getExecutable,
    print: (line) => {
      host.createCallSiteReporter()?.({ type: 'print', data: line });
      options.print?.(`${(host.nowUs() / 1_000).toFixed(1)} ms, member ${member}: ${line}`);
    },
  });
  const handles = new Set<Handle>();
  const enterClient = (): void => void (machine.current = null);
  const fetch = createClientFetch({ host, network, handles, enterProcess: enterClient });
  const withClientGlobals = createGlobalsRunner(host, fetch);
  let onFrame: Program['onFrame'] = (from, frame) => nextTick(() => network.onFrame(from, frame));
  return {
    state,
    onFrame: (from, frame) => onFrame(from, frame),
    abandon: (send) => {
      onFrame = (from, frame) => network.onFrame(from, frame);
      network.closeAfterKill(send);
    },
    end: () => {
      machine.releasedHandles.push(...handles);
      handles.clear();
      machine.dispose();
    },
    onTerminate: (graceMs) => machine.restartGracefully(graceMs),
    onControl: (command) => {
      for (const { process } of machine.processes) process.emit(CONTROL_EVENT, command);
    },
    isReady: () => machine.isReady && role().ready !== false,
    isBusy: () => clientObserver.isBusy,
    isLeader: () => role().leads === true,
    turns: () => (network.hasHttp2 ? HTTP2_TICKS : 1),
    onError: (error, event) => machine.onError(error, event),
    onOperation: (id, operation) => {
      enterClient();
      withClientGlobals(() => {
        const client = { member, fetch, fail, ports: () => network.listeningPorts() };
        void performOperation(operation, client, options).then((result) => host.answer(id, result));
      });
    },
  };
}

/**
 * The client is part of the scenario, not of the program, so its `fetch` runs with Node's real globals. The client also
 * keeps running when the program's process gets SIGTERM.
 */
function createClientFetch(context: Omit<Parameters<typeof createFetch>[0], 'isClient'>): Client['fetch'] {
  const simulatedFetch = createFetch({ ...context, isClient: true });
  return async (...args) => {
    const response = await withRealGlobals(() => simulatedFetch(...args));
    context.host.countResponse(getRouteName(...args), response.status);
    return response;
  };
}

/** Creates the parts of a member that tell the harness of responses. */
function connectHarness(
  harness: Harness,
  host: Host,
  hostNames: HostNames,
): { readonly network: Network; readonly clientObserver: ClientObserver } {
  const { onResponse, onResult } = hostNames.isQuiet(host.member) ? NO_HARNESS : harness;
  const clientObserver: ClientObserver = new ClientObserver(
    host,
    onResult === undefined ? null : () => onResult(receiver),
  );
  const receiver = { host, hostNames, clientObserver };
  const network = new Network(host, hostNames, (connection) => onResponse?.(connection, receiver));
  network.isHiddenCall = (path) => clientObserver.isHiddenCall(path);
  return { network, clientObserver };
}

/** Returns a name such as `GET /orders/:id`. Segments with digits count as ids, except for versions such as `v2`. */
function getRouteName(...[input, init]: Parameters<typeof fetch>): string {
  const { url, method = 'GET' } = input instanceof Request ? input : { url: input };
  const segments = new URL(url).pathname
    .split('/')
    .map((each) => (/\d/.test(each) && !/^v\d+$/.test(each) ? ':id' : each));
  return `${(init?.method ?? method).toUpperCase()} ${segments.join('/')}`;
}

async function performOperation<State>(
  operation: ClientOperation,
  client: Client,
  options: ProgramOptions<State>,
): Promise<ClientResponse> {
  try {
    return { completion: 'ok', value: await options.operation(operation, client) };
  } catch (error) {
    if (error instanceof DefiniteFailure) return { completion: 'fail', value: error.reason };
    if (error instanceof NotSimulated) throw error;
    const { message, cause } = error as { readonly message?: string; readonly cause?: ConnectError };
    if (cause?.code === 'ECONNREFUSED') return { completion: 'fail', value: describeRefusal(cause, client.ports()) };
    return { completion: 'info', value: message ?? 'failed' };
  }
}

interface ConnectError {
  readonly code?: string;
  readonly address?: string;
  readonly port?: number;
}

/**
 * Describes a refused connection. If the client used the wrong port, the message lists the member's listening ports,
 * because this is usually a bug in the scenario.
 */
function describeRefusal({ address = '', port = 0 }: ConnectError, ports: readonly number[]): string {
  if (!isLoopback(address) || ports.length === 0 || ports.includes(port)) return 'connection refused';
  return `connection refused: nothing listens on port ${port}, but the program listens on port ${ports.join(' and ')}`;
}

class DefiniteFailure extends Error {
  readonly reason: Json;

  constructor(reason: Json) {
    super('The operation did not happen.');
    this.reason = reason;
  }
}

function fail(reason: Json): never {
  throw new DefiniteFailure(reason);
}
