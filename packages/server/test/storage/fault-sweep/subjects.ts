/** A replicated set of numbers in each kind of state, behind one interface. */
import { existsSync, readFileSync, renameSync, writeFileSync } from 'node:fs';
import { writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import type { MemberAddresses } from '../../../src/base/member-addresses.ts';
import { startMember } from '../../../src/embed/member/member.ts';
import { startReplicatedOnDisk } from '../../../src/embed/state-machine/disk/replicated-on-disk.ts';
import { type Replicated, startReplicated } from '../../../src/embed/state-machine/replicated.ts';
import type { HostedMember } from '../../../src/host/hosted-member.ts';
import type { EmbeddedOptions } from '../../../src/host/options.ts';
import { replicatedSqlite } from '../../../src/sqlite/index.ts';

export interface Subject {
  readonly member: HostedMember;
  /** Idempotent, so that it may be retried. */
  add(value: number): Promise<unknown>;
  list(): Promise<number[]>;
  backup?(file: string): Promise<void>;
  /** Whether a component has failed, and needs a restart of its running member. */
  hasFailed?(): boolean;
  /** Whether its registers have joined, which in a new cluster needs every member. */
  hasJoined?(): boolean;
}

type Options = Pick<EmbeddedOptions, 'network' | 'timing' | 'logLevel' | 'logTo'> & {
  readonly name: string;
  readonly members: readonly MemberAddresses[];
  readonly dataDirectory: string;
};

/** The file of the user's state machine. Its operations are not Polder's. */
export const USER_FILE = 'numbers';
const CALL = { timeoutMs: 400 };
const LINEARIZABLE = { ...CALL, level: 'strong' } as const;
const ENVIRONMENT = {
  sizes: { snapshotEntries: 4, trailingEntries: 1, segmentBytes: 1_024, checkpoints: { checkpointUs: 5_000 } },
};
/** SQLite stores this number with enough padding for a batch of several parts. */
const PADDED_VALUE = 3;

class NumbersInMemory {
  values: number[] = [];
  apply(value: number): null {
    if (!this.values.includes(value)) this.values.push(value);
    return null;
  }
  view(): number[] {
    return this.values;
  }
  snapshot(): number[] {
    return [...this.values];
  }
  restore(values: number[]): void {
    this.values = values;
  }
}

class NumbersOnDisk {
  readonly #numbers = new NumbersInMemory();
  #path = '';
  open(directory: string): Uint8Array | null {
    this.#path = join(directory, USER_FILE);
    if (!existsSync(this.#path)) return null;
    const [values, record] = JSON.parse(readFileSync(this.#path, 'utf8')) as [number[], number[]];
    this.#numbers.restore(values);
    return Uint8Array.from(record);
  }
  apply(value: number): null {
    return this.#numbers.apply(value);
  }
  commit(record: Uint8Array): void {
    writeFileSync(`${this.#path}.new`, JSON.stringify([this.view(), [...record]]));
    renameSync(`${this.#path}.new`, this.#path);
  }
  view(): number[] {
    return this.#numbers.view();
  }
  copy(): Uint8Array[] {
    return [readFileSync(this.#path)];
  }
  restore(directory: string, copy: AsyncIterable<Uint8Array>): Promise<void> {
    return writeFile(join(directory, USER_FILE), copy);
  }
  close(): void {}
}

function fromReplicated(member: Replicated<number, null, number[]>): Subject {
  return {
    member,
    add: (value) => member.propose(value, CALL),
    list: () => member.read((values) => [...values], CALL),
    backup: (file) => member.backup(file, CALL),
  };
}

export const SUBJECTS = {
  async store(options: Options): Promise<Subject> {
    const member = await startMember(options, ENVIRONMENT);
    return {
      member,
      add: (value) =>
        Promise.all([
          member.put(`n${value}`, 'x'.repeat(200), CALL),
          member.registers.write(`n${value}`, 'x', LINEARIZABLE),
        ]),
      async list() {
        const values: number[] = [];
        for (let value = 1; (await member.get(`n${value}`, CALL)) !== null; value++)
          if ((await member.registers.read(`n${value}`, LINEARIZABLE)).value !== null) values.push(value);
        return values;
      },
      hasFailed: () => member.registers.failure() !== null,
      hasJoined: () => member.registers.whyNotReady() === null,
    };
  },
  async memory(options: Options): Promise<Subject> {
    return fromReplicated(
      await startReplicated({ ...options, stateMachine: () => new NumbersInMemory() }, ENVIRONMENT),
    );
  },
  async disk(options: Options): Promise<Subject> {
    return fromReplicated(
      await startReplicatedOnDisk({ ...options, stateMachine: () => new NumbersOnDisk() }, ENVIRONMENT),
    );
  },
  async sqlite(options: Options): Promise<Subject> {
    const member = await replicatedSqlite(options, ENVIRONMENT);
    return {
      member,
      async add(value) {
        if (value === 1)
          await member.migrate('create table numbers (value primary key, padding)', { timeoutMs: 5_000 });
        await member.execute(
          'insert or ignore into numbers values (?, randomblob(?))',
          [value, value === PADDED_VALUE ? 1_200_000 : 1],
          CALL,
        );
      },
      list: async () =>
        (await member.execute('select value from numbers', [], CALL)).rows.map(([value]) => Number(value)),
      backup: (file) => member.backup(file),
    };
  },
};

export type StateKind = keyof typeof SUBJECTS;
