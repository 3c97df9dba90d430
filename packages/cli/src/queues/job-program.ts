/** `polder job`: shows or changes one job of a Polder or etcd cluster. */
import { ClientError, type JobDetails, type Queue, type Store } from '@polder/client';
import type { Command } from 'commander';
import { toCommandError } from '../cluster/clients.ts';
import { clusterCommand, timeoutOption } from '../cluster/command.ts';
import { type ClusterFlags, locateCluster } from '../cluster/locate.ts';
import { connectStore } from '../cluster/store.ts';
import { WRITE_EXIT_CODES, withExitCodes } from '../command-help.ts';
import { CommandError, ExitCode, usageError } from '../exit-code.ts';
import { explainJsonError } from '../files/json-syntax.ts';
import { polderCommand } from '../shell-command.ts';
import type { Terminal } from '../terminal.ts';
import { describeState, formatJob, nameJob } from './job-text.ts';

interface JobFlags extends ClusterFlags {
  readonly prefix?: string;
  readonly json?: boolean;
}

interface SendFlags extends JobFlags {
  readonly id?: string;
}

interface CancelFlags extends JobFlags {
  readonly running?: boolean;
  readonly unwind?: boolean;
}

interface Change {
  /** Resolves with false if the queue refuses the change. */
  readonly apply: (queue: Queue<unknown>) => Promise<boolean>;
  /** Says why the change was refused for a job that exists, and what to do. */
  readonly explainRefusal: (job: JobDetails<unknown>) => string;
}

export function addJobCommands(program: Command, terminal: Terminal): void {
  const job = program.command('job').description('show a job of a queue, send it a message, or retry or cancel it');
  jobCommand(job, 'get')
    .description("show a job's state, error, steps, waits, unread messages, parent and children")
    .action((name: string, id: string, flags: JobFlags) =>
      withQueue(name, flags, async (queue) => {
        const details = await getJob(queue, name, id, flags);
        terminal.data(flags.json ? JSON.stringify(details) : formatJob(name, details));
      }),
    );
  withExitCodes(jobCommand(job, 'send'), WRITE_EXIT_CODES)
    .description('send a message that the job gets from receive()')
    .argument('<name>', 'name that the job passes to receive()')
    .argument('<value>', `JSON, such as true, '"yes"' or '{"plan":"pro"}'`)
    .option('--id <text>', 'message ID, which makes a repeat harmless; without one, a name takes one message')
    .action((name: string, id: string, messageName: string, json: string, flags: SendFlags) => {
      const value = parseValue(json);
      return changeJob(name, id, flags, terminal, {
        apply: async (queue) => {
          const timeout = flags.timeoutMs;
          // The client rejects this case too, but its error cannot name the flag.
          if (flags.id === undefined && (await queue.get(id, { timeout }))?.round !== undefined) return false;
          return queue.send(id, messageName, value, { id: flags.id, timeout });
        },
        explainRefusal: (details) => explainRefusedMessage(details, messageName),
      });
    });
  withExitCodes(jobCommand(job, 'retry'), WRITE_EXIT_CODES)
    .description('requeue a dead-lettered job, and reset its attempts')
    .action((name: string, id: string, flags: JobFlags) =>
      changeJob(name, id, flags, terminal, {
        apply: (queue) => queue.retry(id, { timeout: flags.timeoutMs }),
        explainRefusal: (details) => `is ${describeState(details)}. Only a dead-lettered job can be retried.`,
      }),
    );
  const cancel = withExitCodes(jobCommand(job, 'cancel'), WRITE_EXIT_CODES);
  const unwind = cancel.createOption(
    '--unwind',
    'throw Cancelled into such a job and its children, so they can compensate',
  );
  cancel
    .description('remove a waiting job')
    .option('--running', 'also remove a job that runs, has begun a step or is a child; nothing is undone')
    .addOption(unwind.conflicts('running'))
    .action((name: string, id: string, flags: CancelFlags) =>
      changeJob(name, id, flags, terminal, {
        apply: (queue) => queue.cancel(id, { running: flags.running, unwind: flags.unwind, timeout: flags.timeoutMs }),
        explainRefusal: explainRefusedCancellation,
      }),
    );
}

function jobCommand(parent: Command, name: string): Command {
  return clusterCommand(parent, name)
    .argument('<queue>', 'name of the queue')
    .argument('<id>', 'ID of the job')
    .option('--prefix <text>', 'key prefix that the applications pass to connect()')
    .option('--json', 'print JSON')
    .addOption(timeoutOption());
}

async function withQueue(name: string, flags: JobFlags, use: (queue: Queue<unknown>) => Promise<void>): Promise<void> {
  let store: Store | undefined;
  try {
    store = await connectStore(locateCluster(flags), { prefix: flags.prefix });
    await use(store.queue(name));
  } catch (error) {
    if (!(error instanceof ClientError)) throw error;
    if (error.outcome !== 'unknown') throw toCommandError(error);
    const advice = `The change may have been applied. Check the job with "${polderCommand()} job get".`;
    throw new CommandError(ExitCode.unknown, `${error.message} ${advice}`, { cause: error });
  } finally {
    await store?.close();
  }
}

async function getJob(queue: Queue<unknown>, name: string, id: string, flags: JobFlags): Promise<JobDetails<unknown>> {
  const job = await queue.get(id, { timeout: flags.timeoutMs });
  if (job !== null) return job;
  throw new CommandError(
    ExitCode.failure,
    `There is no job ${nameJob(name, id)}. A completed job is stored only with keepResult. Check the queue, the ID and --prefix.`,
  );
}

function changeJob(name: string, id: string, flags: JobFlags, terminal: Terminal, change: Change): Promise<void> {
  return withQueue(name, flags, async (queue) => {
    if (!(await change.apply(queue))) {
      const reason = change.explainRefusal(await getJob(queue, name, id, flags));
      throw new CommandError(ExitCode.failure, `Nothing changed: the job ${nameJob(name, id)} ${reason}`);
    }
    terminal.data(flags.json ? JSON.stringify({ queue: name, id }) : 'OK');
  });
}

function parseValue(json: string): unknown {
  try {
    return JSON.parse(json);
  } catch (error) {
    throw usageError(
      `The value is not JSON: ${explainJsonError(json, error)}. A string needs double quotes, as in '"yes"'.`,
      error,
    );
  }
}

/** The job was read after the refusal, so it may have changed since. */
function explainRefusedMessage(
  { state, round, messages = [], steps = [], waits = [] }: JobDetails<unknown>,
  name: string,
): string {
  const quoted = JSON.stringify(name);
  const hasName = (each: { readonly name: string }): boolean => each.name === name;
  const wait = waits.find(hasName);
  if (state === 'done') return 'has completed, and takes no more messages.';
  if (round !== undefined) return 'has continued, so it cannot tell a new message from a repeat. Add --id.';
  if (messages.some(hasName)) return `already has another message ${quoted}. To send a further one, add --id.`;
  if (steps.some(hasName))
    return `has finished its call ${quoted}. If it receives that name again, add --id to send a further message.`;
  if (wait === undefined) return 'has just changed. Run the command again.';
  if (wait.type !== 'receive') return `uses the name ${quoted} for a ${wait.type}. Use the name of a receive.`;
  return `no longer waits for ${quoted}, because the timeout has passed. With --id, the message is kept for a later receive.`;
}

function explainRefusedCancellation(job: JobDetails<unknown>): string {
  if (job.state === 'done') return 'has completed, so there is nothing to cancel.';
  if (job.state === 'failed')
    return `is dead-lettered. Retry it, or discard it on the page of "${polderCommand()} queues".`;
  const reason =
    job.parent !== undefined ? 'is a child' : job.state === 'running' ? 'is running' : 'has begun its steps';
  return `${reason}. Add --unwind to let its handler compensate, or --running to remove it at once.`;
}
