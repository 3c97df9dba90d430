import { type ChildProcess, spawn } from 'node:child_process';
import { once } from 'node:events';
import { resolve } from 'node:path';
import { withParentDeathSignal } from '@polder/test-support/child-processes';
import { track, untrack } from '../kv/tracked-resources.ts';
import type { QueueCommands, QueueSubject, RequestOf, ResponseOf } from './commands.ts';

/** A handle to a child process that runs the benchmark's subject: the client library being measured. */
export class SubjectProcess {
  readonly #child: ChildProcess;
  readonly #exitRejection: Promise<never>;

  private constructor(subject: QueueSubject, endpoints: string, checkout: string) {
    const file = resolve(import.meta.dirname, 'queue-process.ts');
    const [command, args] = withParentDeathSignal(process.execPath, [file, subject, endpoints, checkout]);
    this.#child = spawn(command, args, { stdio: ['ignore', 'inherit', 'inherit', 'ipc'], serialization: 'advanced' });
    this.#exitRejection = once(this.#child, 'exit').then(() => {
      throw new Error(`the client process for "${subject}" exited`);
    });
    this.#exitRejection.catch(() => undefined);
    track(this);
  }

  /** `endpoints` is a comma-separated list. With `checkout`, the process runs that checkout's client. */
  static async startQueue(
    subject: QueueSubject,
    endpoints: string,
    checkout = resolve(import.meta.dirname, '../..'),
  ): Promise<SubjectProcess> {
    const client = new SubjectProcess(subject, endpoints, checkout);
    await client.#nextResponse();
    return client;
  }

  /** Sends a command. Only one command may be in flight at a time. */
  send<Type extends keyof QueueCommands>(type: Type, request: RequestOf<Type>): Promise<ResponseOf<Type>> {
    this.#child.send([type, request]);
    return this.#nextResponse() as Promise<ResponseOf<Type>>;
  }

  async stop(): Promise<void> {
    this.kill();
    await this.#exitRejection.catch(() => undefined);
  }

  kill(): void {
    this.#child.kill('SIGKILL');
    untrack(this);
  }

  async #nextResponse(): Promise<unknown> {
    const [response] = (await Promise.race([once(this.#child, 'message'), this.#exitRejection])) as [unknown];
    return response;
  }
}
