/** `polder queues`: serves the page of `@polder/client/queue-page` for a Polder or etcd cluster. */
import { randomUUID, timingSafeEqual } from 'node:crypto';
import { once } from 'node:events';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { ClientError, type Store } from '@polder/client';
import { queueMetrics, queuePage } from '@polder/client/queue-page';
import type { Command } from 'commander';
import { toCommandError } from '../cluster/clients.ts';
import { clusterCommand } from '../cluster/command.ts';
import { type ClusterFlags, locateCluster } from '../cluster/locate.ts';
import { connectStore } from '../cluster/store.ts';
import { withExitCodes } from '../command-help.ts';
import { integerParser } from '../integer-flag.ts';
import { listen } from '../lab/page-server.ts';
import { withInterruptSignal } from '../simulate/interruption.ts';
import type { Terminal } from '../terminal.ts';

interface QueuesFlags extends ClusterFlags {
  readonly prefix?: string;
  readonly port?: number;
  readonly readOnly?: boolean;
  readonly metrics?: boolean;
}

export function addQueuesCommand(program: Command, terminal: Terminal): void {
  const command = clusterCommand(program, 'queues')
    .description('serve a web page with the job queues of a Polder or etcd cluster; Ctrl-C stops it')
    .argument('[names...]', 'queues to show (default: all)')
    .option('--prefix <text>', 'key prefix that the applications pass to connect()')
    .option('--port <port>', 'port on 127.0.0.1 (default: a free one)', integerParser(1, 65_535))
    .option('--read-only', 'show no buttons, and reject all changes');
  const metrics = command.createOption('--metrics', "print the queues' counts as Prometheus text, and exit");
  command
    .addOption(metrics.conflicts('port'))
    .action((names: string[], flags: QueuesFlags) =>
      withInterruptSignal((signal) => run(names, flags, terminal, signal)),
    );
  withExitCodes(command, { 0: 'done, or stopped as requested' });
}

async function run(
  names: readonly string[],
  flags: QueuesFlags,
  terminal: Terminal,
  signal: AbortSignal,
): Promise<void> {
  const cluster = locateCluster(flags);
  const queues = names.length === 0 ? undefined : names;
  let store: Store | undefined;
  try {
    store = await connectStore(cluster, { prefix: flags.prefix, signal });
    if (flags.metrics) terminal.data((await queueMetrics(store, { queues })({ signal })).trimEnd());
    else await serve(store, queues, flags, terminal, signal);
  } catch (error) {
    throw error instanceof ClientError ? toCommandError(error) : error;
  } finally {
    await store?.close();
  }
}

async function serve(
  store: Store,
  queues: readonly string[] | undefined,
  { port = 0, readOnly = false }: QueuesFlags,
  terminal: Terminal,
  signal: AbortSignal,
): Promise<void> {
  // The page requires a secret, because other users of this machine can reach the port. The secret goes in the path,
  // the only part of the URL that the page's links preserve.
  const secretPath = Buffer.from(`/${randomUUID()}/`);
  const knowsSecret = (url = ''): boolean => {
    const urlPrefix = Buffer.from(url).subarray(0, secretPath.length);
    return urlPrefix.length === secretPath.length && timingSafeEqual(urlPrefix, secretPath);
  };
  const server = createServer(
    queuePage(store, { queues, allow: ({ url }, access) => knowsSecret(url) && (access === 'look' || !readOnly) }),
  );
  await listen(server, port);
  terminal.data(`http://127.0.0.1:${(server.address() as AddressInfo).port}${secretPath}`);
  terminal.progress('Open this address in a browser. Whoever knows it can use the page. Ctrl-C stops the page.');
  if (!signal.aborted) await once(signal, 'abort');
  server.close();
  server.closeAllConnections();
}
