import { type ChildProcess, spawn } from 'node:child_process';
import { once } from 'node:events';
import { resolve } from 'node:path';
import { withParentDeathSignal } from '@polder/test-support/child-processes';
import { readResidentBytes } from '../kv/cluster.ts';
import { track, untrack } from '../kv/tracked-resources.ts';
import type { Commands, QueueCommands, QueueSubject, RequestOf, ResponseOf, Subject } from './commands.ts';

/** A handle to a child process that runs the benchmark's subject: the client library being measured. */
export class SubjectProcess<CommandMap = Commands> {
  readonly #child: ChildProcess;
  readonly #exitRejection: Promise<never>;

  private constructor(program: string, subject: string, endpoint: string) {
    const file = resolve(import.meta.dirname, program);
    const [command, args] = withParentDeathSignal(process.execPath, [file, subject, endpoint]);
    this.#child = spawn(command, args, { stdio: ['ignore', 'inherit', 'inherit', 'ipc'], serialization: 'advanced' });
    this.#exitRejection = once(this.#child, 'exit').then(() => {
      throw new Error(`the client process for "${subject}" exited`);
    });
    this.#exitRejection.catch(() => undefined);
    track(this);
  }

  static async start(subject: Subject, endpoint: string): Promise<SubjectProcess> {
    const client = new SubjectProcess('subject-process.ts', subject, endpoint);
    await client.#nextResponse();
    return client;
  }

  /** `endpoints` is a comma-separated list. With `checkout`, the process runs that checkout's client. */
  static async startQueue(
    subject: QueueSubject,
    endpoints: string,
    checkout?: string,
  ): Promise<SubjectProcess<QueueCommands>> {
    const folder = checkout === undefined ? import.meta.dirname : resolve(checkout, 'bench/client');
    const client = new SubjectProcess<QueueCommands>(resolve(folder, 'queue-process.ts'), subject, endpoints);
    await client.#nextResponse();
    return client;
  }

  /** Sends a command. Only one command may be in flight at a time. */
  send<Type extends keyof CommandMap>(
    type: Type,
    request: RequestOf<CommandMap[Type]>,
  ): Promise<ResponseOf<CommandMap[Type]>> {
    this.#child.send([type, request]);
    return this.#nextResponse() as Promise<ResponseOf<CommandMap[Type]>>;
  }

  residentBytes(): number {
    return readResidentBytes(this.#child.pid as number);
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
