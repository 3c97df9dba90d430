/** The application's side of one workflow: it adds the job, sends its messages, may cancel it, and awaits its result. */
import type { Queue, Transaction } from '../../../../src/store/types.ts';
import { ClientError } from '../../../../src/support/error.ts';
import type { FlowValue, Process } from './handler.ts';
import type { Harness, Message, ModelFlow } from './model.ts';

export const KEEP_MS = 2 * 3_600_000;
const RETRY_MS = 500;

export class FlowClient {
  readonly #harness: Harness;
  readonly #process: Process;
  readonly #flow: ModelFlow;
  readonly #queue: Queue<FlowValue>;
  readonly #id: string;
  /** The client spreads its calls over about this time. */
  readonly #activeMs: number;

  constructor(harness: Harness, process: Process, flow: ModelFlow, activeMs: number) {
    this.#harness = harness;
    this.#process = process;
    this.#flow = flow;
    this.#queue = process.store.queue(flow.program.queueName);
    this.#id = `${flow.program.serial}`;
    this.#activeMs = activeMs;
  }

  async run(): Promise<void> {
    const flow = this.#flow;
    const { serial, key, rounds, willBeCancelled } = flow.program;
    await this.#sleepUpTo(this.#activeMs / 4);
    await this.#persist(() => this.#queue.add({ serial, round: 0 }, { id: this.#id, key, keepResult: `${KEEP_MS}ms` }));
    const receives = rounds.flat(3).filter((action) => action.type === 'receive');
    await Promise.all([
      this.#sendWithIds(receives.flatMap(({ name, hasIds }) => (hasIds ? name : []))),
      ...receives.flatMap(({ name, hasIds }) => (hasIds ? [] : this.#sendRivals(name))),
      willBeCancelled && this.#cancel(),
      this.#awaitResult(),
    ]);
  }

  /** Sends one message for each of `names`, in a random order. It repeats some, and rolls some transactions back. */
  async #sendWithIds(names: string[]): Promise<void> {
    const { random } = this.#harness;
    const maxGapMs = (random.pick([0.2, 1.5]) * this.#activeMs) / names.length;
    const sent: Message[] = [];
    while (names.length > 0) {
      await this.#sleepUpTo(maxGapMs);
      const [name = ''] = names.splice(random.between(0, names.length - 1), 1);
      if (random.chance(0.1)) await this.#sendAndRollBack(name);
      const message = this.#createMessage(name, `message ${sent.length}`, true);
      sent.push(message);
      await this.#send(message);
      if (random.chance(0.4)) await this.#send(random.pick(sent));
    }
  }

  /** Sends two values without ids, of which the name takes at most one. */
  #sendRivals(name: string): Promise<void>[] {
    return ['yes', 'no'].map(async (answer) => {
      await this.#sleepUpTo(this.#activeMs / 2);
      await this.#send(this.#createMessage(name, `${answer} to ${name}`, false));
      const accepted = this.#flow.messages.filter((each) => each.name === name && each.acceptedMs < Infinity);
      if (accepted.length > 1) this.#flow.report('Q17', `has accepted two messages without ids as "${name}"`);
    });
  }

  #createMessage(name: string, value: string, hasId: boolean): Message {
    const { random, clock } = this.#harness;
    const isInTransaction = random.chance(0.3);
    const message = { name, value, hasId, isInTransaction, firstSentMs: clock.wallMs(), acceptedMs: Infinity };
    this.#flow.messages.push(message);
    return message;
  }

  async #send(message: Message): Promise<void> {
    const flow = this.#flow;
    const { name, value, hasId, isInTransaction } = message;
    const wasReceived = flow.rounds.flat().some(({ outcome }) => outcome?.value === value);
    if (wasReceived) this.#harness.reach('a received message is sent again');
    const id = hasId ? value : undefined;
    const send = (transaction?: Transaction) => this.#queue.send(this.#id, name, value, { id, transaction });
    const isAccepted = await this.#persist(() => (isInTransaction ? this.#process.store.transact(send) : send()));
    flow.log(`is sent "${value}" as "${name}"${isInTransaction ? ' in a transaction' : ''}: ${isAccepted}`);
    if (isAccepted) message.acceptedMs = Math.min(message.acceptedMs, this.#harness.clock.wallMs());
    // A kept result has the ids of the messages that its handler has got, but may lack one that arrived during the ack.
    const mayRefuse = flow.ending !== undefined && !wasReceived;
    if (!isAccepted && hasId && !mayRefuse && !flow.program.willBeCancelled && !flow.mayBeRemoved)
      flow.report('Q17', `refuses "${value}"`);
  }

  /** The oracle does not know this message, so it reports a handler that receives it. */
  async #sendAndRollBack(name: string): Promise<void> {
    const rollBack = async (transaction: Transaction) => {
      await this.#queue.send(this.#id, name, 'rolled back', { id: 'rolled back', transaction });
      throw new Error('The transaction is rolled back on purpose.');
    };
    await this.#process.store.transact(rollBack).catch(() => undefined);
  }

  async #cancel(): Promise<void> {
    const flow = this.#flow;
    await this.#sleepUpTo(this.#activeMs);
    flow.log(`is cancelled with unwind: ${await this.#persist(() => this.#queue.cancel(this.#id, { unwind: true }))}`);
    const job = await this.#persist(() => this.#queue.get(this.#id));
    if (job !== null && job.state !== 'done')
      flow.cancelledAt = { round: job.round ?? 0, entryCount: job.steps?.length ?? 0 };
  }

  async #awaitResult(): Promise<void> {
    const flow = this.#flow;
    const result = await this.#persist(() => this.#queue.result(this.#id)).catch((error: unknown) => {
      if (!(error instanceof ClientError && error.code === 'NoResult')) throw error;
    });
    flow.hasResult = result !== undefined;
    if (flow.hasResult || !flow.mayBeRemoved) flow.expectEqual('Q19', 'its result', result, flow.ending?.result);
    if (!flow.hasResult && !flow.mayBeRemoved && !flow.program.willBeCancelled) flow.report('Q19', 'has no result');
  }

  async #persist<T>(call: () => Promise<T>): Promise<T> {
    for (; ; await this.#process.clock.sleep(RETRY_MS)) {
      try {
        return await call();
      } catch (error) {
        if (!(error instanceof ClientError) || ['NoResult', 'Misused'].includes(error.code)) throw error;
        if (error.code === 'JobFailed' && !this.#flow.mayHaveFailed)
          this.#flow.report('Q19', 'is reported as failed, but is not');
      }
    }
  }

  #sleepUpTo(maxMs: number): Promise<void> {
    return this.#process.clock.sleep(this.#harness.random.between(1, maxMs));
  }
}
