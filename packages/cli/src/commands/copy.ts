/** `polder copy`: copies one cluster's data to another cluster, from etcd to Polder or back. */
import { ClientError, type ConnectOptions, connect } from '@polder/client';
import { type CopyProgress, copy } from '@polder/client/migration';
import type { Command } from 'commander';
import { isUserNameWithColon, toCommandError } from '../cluster/clients.ts';
import { type CredentialFiles, credentialsFor, setCredentials } from '../cluster/credentials.ts';
import { resolveUser } from '../cluster/user.ts';
import { withExitCodes } from '../command-help.ts';
import { CommandError, ExitCode } from '../exit-code.ts';
import { pluralize } from '../format-count.ts';
import { withInterruptSignal } from '../simulate/interruption.ts';
import type { Terminal } from '../terminal.ts';

interface CopyFlags extends CredentialFiles {
  readonly from: string;
  readonly to: string;
  readonly fromUser?: string;
  readonly fromPasswordFile?: string;
  readonly toUser?: string;
  readonly toPasswordFile?: string;
  readonly once?: boolean;
  readonly replace?: boolean;
  /** Whether to raise the target's revision above the source's, so that fencing tokens keep increasing. */
  readonly raise: boolean;
  readonly json?: boolean;
}

/** The interval between two progress lines. */
const REPORT_INTERVAL_MS = 2_000;

export function addCopy(program: Command, terminal: Terminal): void {
  const command = program
    .command('copy')
    .description('copy all keys to another cluster, from etcd to Polder or back, and follow new writes until Ctrl-C')
    .requiredOption('--from <list>', 'endpoints of the source: host:port,host:port')
    .requiredOption('--to <list>', 'endpoints of the target')
    .option('--once', 'exit once the clusters are in sync')
    .option('--replace', 'delete keys that exist only in the target')
    .option('--no-raise', "do not bump the target's revision; fencing tokens may then repeat")
    .option('--json', 'print the result as JSON')
    .optionsGroup('Options to connect to both clusters:')
    .option('--cacert <file>', 'CA certificates that verify https:// endpoints')
    .option('--cert <file>', 'client certificate')
    .option('--key <file>', 'private key of the client certificate')
    .option('--from-user <name[:password]>', 'user of the source')
    .option('--from-password-file <file>', 'password file for --from-user')
    .option('--to-user <name[:password]>', 'user of the target')
    .option('--to-password-file <file>', 'password file for --to-user')
    .optionsGroup('Options:')
    .action((flags: CopyFlags) => withInterruptSignal((signal) => run(flags, terminal, signal)));
  withExitCodes(command, {
    0: 'done: both clusters have the same keys',
    1: 'failed or interrupted; rerun the command to resume',
    2: 'wrong usage, or the target has other data',
    3: 'no member answers',
  });
}

async function run(flags: CopyFlags, terminal: Terminal, interruptSignal: AbortSignal): Promise<void> {
  const openStores: { close(): Promise<void> }[] = [];
  const open = async (endpoints: string, user?: string, passwordFile?: string) => {
    const store = await connect(
      endpoints.split(',').map((each) => each.trim()),
      { ...(await connectOptions(flags, endpoints, user, passwordFile)), signal: interruptSignal },
    );
    openStores.push(store);
    return store;
  };
  try {
    const source = await open(flags.from, flags.fromUser, flags.fromPasswordFile);
    const target = await open(flags.to, flags.toUser, flags.toPasswordFile);
    const phases = new PhaseTracker(terminal, interruptSignal);
    const result = await copy(source, target, {
      signal: phases.abortSignal,
      until: flags.once ? undefined : phases.finishSignal,
      replace: flags.replace,
      raiseRevision: flags.raise,
      onProgress: (progress) => phases.report(progress),
    });
    if (!result.isQuiet) {
      const text =
        'The source has changed since the last comparison began: a lease has ended, or a program still writes to it.';
      terminal.progress(`${text} Any further writes to the source will be missing in the target.`);
    }
    const { keys, leased, digest, sourceRevision, targetRevision } = result;
    const text = `Both clusters have the same ${pluralize(keys, 'key')}, with the digest ${digest}.`;
    const leaseNote =
      leased === 0 ? '' : ` Skipped ${pluralize(leased, 'leased key')}; lease owners recreate their keys.`;
    const revisions = `The target is at revision ${targetRevision}, the source at ${sourceRevision}.`;
    terminal.data(flags.json ? JSON.stringify(result) : `${text}${leaseNote} ${revisions}`);
  } catch (error) {
    throw toUserError(error, interruptSignal);
  } finally {
    await Promise.all(openStores.map((store) => store.close()));
  }
}

async function connectOptions(
  files: CredentialFiles,
  endpoints: string,
  user: string | undefined,
  passwordFile: string | undefined,
): Promise<ConnectOptions> {
  const loginFlags = {
    ...(user === undefined ? {} : { user }),
    ...(passwordFile === undefined ? {} : { passwordFile }),
  };
  const allowsColonInName = await isUserNameWithColon({ ...files, ...loginFlags, endpoints });
  const login = resolveUser({ ...loginFlags, allowsColonInName }, process.env);
  setCredentials(files);
  return { tls: endpoints.includes('https://') ? credentialsFor('https:') : undefined, user: login ?? undefined };
}

/**
 * Tracks the copy's phase, which determines what Ctrl-C does. During the initial copy, Ctrl-C aborts. Once the copy is
 * following new writes, Ctrl-C finishes it cleanly.
 */
class PhaseTracker {
  readonly #terminal: Terminal;
  readonly #abortController = new AbortController();
  readonly #finishController = new AbortController();
  #isFollowing = false;
  /** The number of source keys that were compared with the target in the latest `copying` phase. */
  #comparedKeyCount = 0;
  #lastReportMs = performance.now();

  constructor(terminal: Terminal, interruptSignal: AbortSignal) {
    this.#terminal = terminal;
    const onInterrupt = (): void =>
      (this.#isFollowing ? this.#finishController : this.#abortController).abort(interruptSignal.reason);
    if (interruptSignal.aborted) onInterrupt();
    else interruptSignal.addEventListener('abort', onInterrupt, { once: true });
  }

  get abortSignal(): AbortSignal {
    return this.#abortController.signal;
  }

  get finishSignal(): AbortSignal {
    return this.#finishController.signal;
  }

  report({ phase, keys, written, revision }: CopyProgress): void {
    if (phase === 'copying') this.#comparedKeyCount = keys;
    const comparisonSummary = `Compared ${pluralize(this.#comparedKeyCount, 'key')}, and wrote ${written}.`;
    if (phase === 'following' && !this.#isFollowing) {
      this.#isFollowing = true;
      this.#lastReportMs = performance.now();
      const nextStep = 'Stop the programs that write to the source, then press Ctrl-C to finish.';
      const text = `The target has all changes up to revision ${revision}, and follows new ones. ${nextStep}`;
      return this.#terminal.progress(`${comparisonSummary} ${text}`);
    }
    if (performance.now() - this.#lastReportMs < REPORT_INTERVAL_MS) return;
    this.#lastReportMs = performance.now();
    const messages = {
      copying: comparisonSummary,
      raising: `Raising the target's revision, now ${revision}.`,
      following: `Wrote ${written} changes, up to revision ${revision} of the source.`,
    };
    this.#terminal.progress(messages[phase]);
  }
}

function toUserError(error: unknown, interruptSignal: AbortSignal): unknown {
  if (interruptSignal.aborted) {
    return new CommandError(ExitCode.failure, 'The copy was interrupted. Rerun the command to resume.', {
      cause: error,
    });
  }
  return error instanceof ClientError ? toCommandError(error) : error;
}
