/**
 * The tour step that demonstrates consistency levels. It writes and reads a register at each level on both sides of a
 * partition, then waits for the sides to converge. These operations are left out of the tour's history, because the
 * weaker levels are not linearizable.
 */
import type { RegisterResponse, Reply } from '@polder/client/polder';
import { expectEventually } from '../chaos/script.ts';
import { createMemberClient } from '../cluster/clients.ts';
import { formatTable } from '../terminal.ts';

export interface PartitionSide {
  /** The member that receives the requests of this side. */
  readonly name: string;
  readonly url: string;
  /** Number of members on this side. */
  readonly size: number;
}

interface RequestedLevel {
  readonly level: string;
  readonly degradeTo?: string;
}

/** The levels are tested from weakest to strongest, so that durable writes replace volatile ones. */
const LEVELS: readonly RequestedLevel[] = [
  { level: 'weak' },
  { level: 'eventual' },
  { level: 'causal' },
  { level: 'strong' },
  { level: 'strong', degradeTo: 'eventual' },
];
/** The timeout on the minority side, where `strong` requests are expected to fail. It is low to keep the tour short. */
const MINORITY_TIMEOUT_MS = 800;
const TIMEOUT_MS = 5_000;
const MAX_ATTEMPTS = 5;

export class RegisterSteps {
  readonly #key: string;
  readonly #sessionTokensByUrl = new Map<string, string>();

  constructor(key: string) {
    this.#key = key;
  }

  /**
   * Retries until a first strong write succeeds. This must precede the partition, because the first write to a new
   * store needs all members.
   */
  async writeInitialValue(url: string): Promise<void> {
    let lastErrorCode = '';
    const tryWrite = async (): Promise<boolean> => {
      const reply = await this.#request(url, 'write', { level: 'strong', value: 'before' });
      if (reply.type === 'refused') lastErrorCode = reply.refusal.code;
      return reply.type === 'answered';
    };
    await expectEventually(tryWrite, () => `no strong write has succeeded: ${lastErrorCode}`);
  }

  /**
   * Returns a table with a row for each level and a column for each side. Throws if a side violates the guarantee of a
   * level.
   */
  async testDuringPartition(minority: PartitionSide, majority: PartitionSide): Promise<string> {
    const columns = await Promise.all([this.#testSide(minority, false), this.#testSide(majority, true)]);
    const total = minority.size + majority.size;
    const headers = [
      'write at',
      ...[minority, majority].map(({ name, size }) => `${name}, on the side of ${size} of ${total}`),
    ];
    const rows = LEVELS.map((requestedLevel, i) => [
      formatLevel(requestedLevel),
      ...columns.map((cells) => cells[i] ?? ''),
    ]);
    return formatTable(headers, rows);
  }

  /** Waits until all members return the same value, both for `eventual` and for `strong` reads. */
  waitForConvergence(urls: readonly string[], healedAtMs: number): Promise<string> {
    let values: (string | null)[] = [];
    const checkAgreement = async (): Promise<string | null> => {
      values = await Promise.all(urls.map((url) => this.#read(url, 'eventual')));
      const waitedMs = Math.round(performance.now() - healedAtMs);
      const [first = null] = values;
      if (first === null || values.some((value) => value !== first)) return null;
      const strongValues = await Promise.all(urls.map((url) => this.#read(url, 'strong')));
      if (strongValues.some((value) => value !== first)) return null;
      return `after ${waitedMs} ms all ${urls.length} hold "${first}", the later of the two sides' writes, and strong reads agree`;
    };
    return expectEventually(checkAgreement, () => `the members differ: ${values.join(', ')}`);
  }

  async #testSide(side: PartitionSide, hasMajority: boolean): Promise<string[]> {
    const cells: string[] = [];
    for (const requestedLevel of LEVELS) cells.push(await this.#testLevel(side, hasMajority, requestedLevel));
    return cells;
  }

  async #testLevel(
    { name, url }: PartitionSide,
    hasMajority: boolean,
    requestedLevel: RequestedLevel,
  ): Promise<string> {
    const value = `${formatLevel(requestedLevel)} at ${name}`;
    const startMs = performance.now();
    const timeoutMs = hasMajority ? TIMEOUT_MS : MINORITY_TIMEOUT_MS;
    const expectedLevel =
      hasMajority || requestedLevel.level !== 'strong' ? requestedLevel.level : (requestedLevel.degradeTo ?? null);
    let reply = await this.#request(url, 'write', { ...requestedLevel, value }, timeoutMs);
    // Retry unexpected failures. A request with a fallback level spends half of its timeout waiting for a majority,
    // and on a busy machine the other half may be too short for the fallback.
    for (let attempt = 1; attempt < MAX_ATTEMPTS && reply.type === 'refused' && expectedLevel !== null; attempt++) {
      reply = await this.#request(url, 'write', { ...requestedLevel, value }, timeoutMs);
    }
    const duration = `${Math.round(performance.now() - startMs)} ms`;
    if (reply.type === 'refused') {
      const { code, outcome } = reply.refusal;
      if (expectedLevel !== null || outcome !== 'notApplied') throw new Error(`${value}: ${code}, ${outcome}`);
      return `${code} after ${duration}: not applied`;
    }
    const { level, reached } = reply.answer;
    if (level !== expectedLevel) throw new Error(`${value}: served at ${level} without a majority`);
    const actual = await this.#read(url, level);
    if (actual !== value) throw new Error(`${name} read ${actual} at ${level} after "${value}" was written`);
    return `${level === requestedLevel.level ? 'written' : `written at ${level}`} in ${duration} by ${reached.join(', ')}, and read`;
  }

  async #read(url: string, level: string): Promise<string | null> {
    const reply = await this.#request(url, 'read', { level });
    return reply.type === 'answered' ? (reply.answer.value ?? null) : null;
  }

  /** Sends a request. All requests to a member belong to one session. */
  async #request(
    url: string,
    operation: 'read' | 'write',
    request: object,
    timeoutMs = TIMEOUT_MS,
  ): Promise<Reply<RegisterResponse>> {
    const token = this.#sessionTokensByUrl.get(url) ?? '';
    const reply = await createMemberClient(url).sendRegisterRequest(
      operation,
      { key: this.#key, token, ...request },
      timeoutMs,
    );
    if (reply.type === 'answered') this.#saveSessionToken(url, reply.answer);
    return reply;
  }

  #saveSessionToken(url: string, { token }: RegisterResponse): void {
    if (token !== undefined) this.#sessionTokensByUrl.set(url, token);
  }
}

function formatLevel({ level, degradeTo }: RequestedLevel): string {
  return degradeTo === undefined ? level : `${level}, else ${degradeTo}`;
}
