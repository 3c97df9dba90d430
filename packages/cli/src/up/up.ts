import { join, resolve } from 'node:path';
import {
  type ClusterFile,
  clientUrl,
  DEFAULT_BASE_PORT,
  readClusterFile,
  readLastClusterDirectory,
  usesDefaultPorts,
} from '../cluster/cluster-file.ts';
import { isSupervisorRunning } from '../cluster/control.ts';
import { formatStartCommand } from '../cluster/local-cluster.ts';
import { ExitCode, messageOf } from '../exit-code.ts';
import { makeDirectory } from '../files/make-directory.ts';
import type { PageServer } from '../lab/page-server.ts';
import { polderCommand, shellQuote } from '../shell-command.ts';
import { formatMs, formatTable, type Terminal } from '../terminal.ts';
import { Supervisor, type UpOptions } from './supervisor.ts';

export interface UpFlags extends UpOptions {
  /** Whether to run the tour (a scripted demonstration with faults) once the members are ready. */
  readonly tour: boolean;
  /** Whether to stop the cluster after the tour. */
  readonly exit: boolean;
  /** Whether to serve the lab, the web page that shows the cluster. */
  readonly lab: boolean;
  readonly labPort?: number;
}

/** Starts the cluster, runs the tour if requested, waits for a signal, and stops every member. */
export async function up(options: UpFlags, terminal: Terminal): Promise<ExitCode> {
  const startedMs = performance.now();
  const stopSignal = waitForStopSignal();
  const previousCluster = findDefaultCluster();
  const supervisor = await Supervisor.start(withEventLogs(options));
  let pageServer: PageServer | null = null;
  // Resolves with an exit code, or with 'stay' if the cluster should keep running until a signal arrives.
  const finishStartup = async (): Promise<ExitCode | 'stay'> => {
    await supervisor.waitUntilReady();
    const readyMs = performance.now() - startedMs;
    if (options.lab) pageServer = await startPageServer(supervisor.directory, options.labPort);
    return announceAndRunTour(supervisor, options, terminal, { readyMs, previousCluster, pageServer });
  };
  try {
    const startupResult = finishStartup();
    // Ignore a late rejection: after a signal, `finishStartup` may fail merely because the members are stopping.
    startupResult.catch(() => undefined);
    const code = await Promise.race([startupResult, stopSignal]);
    if (code !== 'stay') return code;
    await stopSignal;
    return ExitCode.ok;
  } finally {
    terminal.progress('Stopping the members.');
    (pageServer as PageServer | null)?.close();
    await supervisor.stop();
  }
}

/**
 * Serves the lab, the web page that shows the cluster. The imports are deferred until the members are ready, so that
 * loading the modules does not slow down the members' startup.
 */
async function startPageServer(directory: string, port: number | undefined): Promise<PageServer | null> {
  const [{ LiveView }, { servePage }, { locateCluster }] = await Promise.all([
    import('../lab/live/live-view.ts'),
    import('../lab/page-server.ts'),
    import('../cluster/locate.ts'),
  ]);
  const server = servePage(port, { live: new LiveView(() => locateCluster({ data: directory })) });
  // Unless the user has asked for a port, ignore failures: the page may not have been built, and the cluster works without it.
  return port === undefined ? server.catch(() => null) : server;
}

interface DefaultCluster {
  readonly directory: string;
  readonly file: ClusterFile;
}

/** Returns the CLI's current default cluster, if any. That cluster may no longer be running. */
function findDefaultCluster(): DefaultCluster | null {
  const directory = readLastClusterDirectory();
  if (directory === null) return null;
  try {
    const file = readClusterFile(directory);
    return file === null ? null : { directory, file };
  } catch {
    return null;
  }
}

/** Creates the event log directory, and makes its path absolute because members may have another working directory. */
function withEventLogs(options: UpFlags): UpFlags {
  if (options.eventLog === undefined) return options;
  const eventLog = resolve(options.eventLog);
  makeDirectory(eventLog);
  return { ...options, eventLog };
}

async function announceAndRunTour(
  supervisor: Supervisor,
  options: UpFlags,
  terminal: Terminal,
  {
    readyMs,
    previousCluster,
    pageServer,
  }: { readyMs: number; previousCluster: DefaultCluster | null; pageServer: PageServer | null },
): Promise<ExitCode | 'stay'> {
  const { file, directory } = supervisor;
  const readyText = file.members.length === 1 ? '1 member is ready' : `${file.members.length} members are ready`;
  terminal.progress(`${readyText} (${formatMs(readyMs)}). To reuse this data later: ${formatStartCommand(supervisor)}`);
  if (previousCluster !== null && (await isSupervisorRunning(previousCluster.file))) {
    const { directory: previousDirectory } = previousCluster;
    terminal.progress(
      `Commands now use this cluster. For the earlier one, add --data ${shellQuote(previousDirectory)}.`,
    );
  }
  if (options.basePort === undefined && !usesDefaultPorts(file)) {
    terminal.progress(
      `This cluster does not use the default port ${DEFAULT_BASE_PORT}. Give clients the addresses below.`,
    );
  }
  terminal.data(
    formatTable(
      ['MEMBER', 'CLIENT URL', 'PEER ADDRESS', 'PID', 'LOG'],
      file.members.map((member) => [
        member.name,
        clientUrl(file, member),
        `${member.peerHost}:${member.peerPort}`,
        String(member.pid ?? '-'),
        join(directory, `${member.name}.log`),
      ]),
    ),
  );
  if (pageServer !== null)
    terminal.progress(`Watch this cluster in your browser, or a simulated one: ${pageServer.urlWithSecret}#live`);
  let hasTourPassed = true;
  if (options.tour) {
    try {
      const { Tour } = await import('../tour/tour.ts');
      hasTourPassed = await new Tour({ directory, file }, terminal).run();
    } catch (error) {
      if (options.exit) throw error;
      terminal.progress(messageOf(error));
      hasTourPassed = false;
    }
  }
  if (options.exit) return hasTourPassed ? ExitCode.ok : ExitCode.failure;
  const endpoints = file.members.map((member) => clientUrl(file, member).replace('http://', '')).join(',');
  const tlsFlags = Object.entries(file.tls ?? {}).map(([name, path]) => ` ${shellQuote(`--${name}=${path}`)}`);
  terminal.progress('\nThe cluster stays up until Ctrl-C. In another terminal, try:');
  const polder = polderCommand();
  terminal.progress(`  ${polder} put hello world && ${polder} get hello && ${polder} status`);
  terminal.progress(`  etcdctl --endpoints=${endpoints}${tlsFlags.join('')} get hello`);
  return 'stay';
}

function waitForStopSignal(): Promise<ExitCode> {
  return new Promise((resolve) => {
    process.once('SIGINT', () => resolve(ExitCode.ok));
    process.once('SIGTERM', () => resolve(ExitCode.ok));
    process.once('SIGHUP', () => resolve(ExitCode.ok));
  });
}
