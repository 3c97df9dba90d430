import { type ChildProcess, spawn } from 'node:child_process';
import { once } from 'node:events';
import { fileURLToPath } from 'node:url';
import { tiedToParent } from '@polder/test-support/child-processes';
import { residentBytesOf } from '../kv/cluster.ts';
import { track, untrack } from '../kv/running.ts';
import type { Answer, Commands, Given, QueueCommands, QueueSubject, Subject } from './orders.ts';

/** A client in a process of its own. */
export class SubjectProcess<Known = Commands> {
  readonly #child: ChildProcess;
  readonly #failed: Promise<never>;

  private constructor(program: string, subject: string, endpoint: string) {
    const file = fileURLToPath(new URL(program, import.meta.url));
    const [command, args] = tiedToParent(process.execPath, [file, subject, endpoint]);
    this.#child = spawn(command, args, { stdio: ['ignore', 'inherit', 'inherit', 'ipc'], serialization: 'advanced' });
    this.#failed = once(this.#child, 'exit').then(() => {
      throw new Error(`the process of the client "${subject}" has ended`);
    });
    this.#failed.catch(() => undefined);
    track(this);
  }

  static async start(subject: Subject, endpoint: string): Promise<SubjectProcess> {
    const started = new SubjectProcess('subject-process.ts', subject, endpoint);
    await started.#answer();
    return started;
  }

  /** `endpoints` is a comma-separated list. */
  static async startQueue(subject: QueueSubject, endpoints: string): Promise<SubjectProcess<QueueCommands>> {
    const started = new SubjectProcess<QueueCommands>('queue-process.ts', subject, endpoints);
    await started.#answer();
    return started;
  }

  /** Sends a command. Only one may be in flight. */
  order<Type extends keyof Known>(type: Type, given: Given<Known[Type]>): Promise<Answer<Known[Type]>> {
    this.#child.send([type, given]);
    return this.#answer() as Promise<Answer<Known[Type]>>;
  }

  residentBytes(): number {
    return residentBytesOf(this.#child.pid as number);
  }

  async stop(): Promise<void> {
    this.kill();
    await this.#failed.catch(() => undefined);
  }

  kill(): void {
    this.#child.kill('SIGKILL');
    untrack(this);
  }

  async #answer(): Promise<unknown> {
    const [answer] = (await Promise.race([once(this.#child, 'message'), this.#failed])) as [unknown];
    return answer;
  }
}
