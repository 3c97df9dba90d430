/** Runs members with registers in one process: on loopback, or without sockets and files. */
import { mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { loopbackMembers } from '@polder/test-support/ports';
import type { MemberAddresses } from '../base/member-addresses.ts';
import { type Member, type MemberConfig, type MemberOptions, startMember } from '../embed/member.ts';
import { LocalNetwork } from '../host/local-network.ts';
import type { MemberEnvironment } from '../host/options.ts';

const ATTEMPTS = 10;
/** Elections may happen at any time, so wait for them. */
const TIMING = { proposalTimeoutUs: 30_000_000 };

export type Trio = readonly [Member, Member, Member];

export class TestMembers {
  readonly directory: string;
  readonly #running = new Set<Member>();

  private constructor(directory: string) {
    this.directory = directory;
  }

  static async make(): Promise<TestMembers> {
    return new TestMembers(await mkdtemp(join(tmpdir(), 'polder-registers-')));
  }

  async start(
    members: readonly MemberAddresses[],
    name: string,
    extra: Partial<MemberConfig> = {},
    environment: MemberEnvironment = {},
  ): Promise<Member> {
    const dataDirectory = join(this.directory, name);
    const member = await startMember(
      { name, members, dataDirectory, breakable: true, timing: TIMING, ...extra },
      environment,
    );
    this.#running.add(member);
    return member;
  }

  /** Starts three members and waits until all have joined. */
  async trio(extra: Partial<MemberConfig> = {}): Promise<Trio> {
    const members = await loopbackMembers(3);
    const started = await Promise.all(members.map(({ name }) => this.start(members, name, extra)));
    await Promise.all(started.map(joined));
    return started as unknown as Trio;
  }

  /** The same without sockets and files. */
  async inMemory(extra: Partial<MemberOptions> = {}): Promise<Trio> {
    const network = new LocalNetwork();
    const members = [1, 2, 3].map((id) => ({ name: `m${id}`, id }));
    const options = members.map(({ name }) => ({ name, members, network, timing: TIMING, ...extra }) as MemberOptions);
    const started = await Promise.all(options.map((each) => startMember(each)));
    for (const member of started) this.#running.add(member);
    await Promise.all(started.map(joined));
    return started as unknown as Trio;
  }

  async stop(): Promise<void> {
    await Promise.all([...this.#running].map((member) => member.close({ handOver: false })));
    await rm(this.directory, { recursive: true, force: true });
  }
}

/** Waits until the member knows the others' directories. A new store needs all members for that. */
async function joined({ registers }: Member): Promise<void> {
  for (;;) {
    const refusal = await registers.read('anything', { level: 'strong', timeoutMs: 2_000 }).then(
      () => null,
      (error: { code: string }) => error.code,
    );
    if (refusal === null) return;
    if (!['NotJoined', 'NoMajority', 'TimedOut'].includes(refusal)) throw new Error(`the first read ends ${refusal}`);
  }
}

/** Repeats a request that timed out before it got the expected answer, which can happen on a busy machine. */
export async function inTime<Answer>(
  ask: () => Promise<Answer>,
  isLate: (error: { code: string | number }) => boolean,
): Promise<Answer> {
  for (let attempt = 1; attempt < ATTEMPTS; attempt++) {
    try {
      return await ask();
    } catch (error) {
      if (!isLate(error as { code: string })) throw error;
    }
  }
  return ask();
}

/** Blocks or restores all links of a member. */
export async function setLinks(member: Member, mode: 'block' | 'clear'): Promise<void> {
  const response = await fetch(`${member.clientUrl}/polder/links`, {
    method: 'POST',
    headers: { 'content-type': 'application/json' },
    body: JSON.stringify([{ peer: '*', direction: 'both', mode }]),
  });
  if (response.status !== 200) throw new Error(`the links answer ${response.status}`);
}

export async function until(holds: () => Promise<boolean> | boolean): Promise<void> {
  while (!(await holds())) await new Promise((resolve) => setImmediate(resolve));
}
