import { isRetryable } from '../recovery/recovery.ts';
import type { SessionCall } from './sessions.ts';

const RETRY_MS = 2_000;
const MAX_IDS = 100_000;

/** Repeats the logouts that no majority has stored, because the only member that has one may go down with it. */
export class PendingLogouts {
  readonly #ids = new Set<string>();
  readonly #createCall: () => Promise<SessionCall>;
  #hasWarned = false;

  constructor(createCall: () => Promise<SessionCall>) {
    this.#createCall = createCall;
  }

  has(id: string): boolean {
    return this.#ids.has(id);
  }

  add(id: string): void {
    if (this.#ids.size === 0) this.#schedule();
    if (this.#ids.size < MAX_IDS) this.#ids.add(id);
    else this.#warn(`${MAX_IDS} others are waiting`);
  }

  /** Warns once in each round. The ID is a secret, so the warning omits it. */
  #warn(reason: string): void {
    if (this.#hasWarned) return;
    this.#hasWarned = true;
    const problem = `A logout that no majority has stored is no longer repeated (${reason})`;
    process.emitWarning(`${problem}. If a member is lost, call clear() to end all sessions.`, {
      code: 'LogoutNotRepeated',
    });
  }

  #schedule(): void {
    this.#hasWarned = false;
    setTimeout(() => void this.#repeat(), RETRY_MS).unref();
  }

  /** Stops at the first logout that is still unsafe, so that an outage costs one call in each round. */
  async #repeat(): Promise<void> {
    for (const id of this.#ids) {
      try {
        const call = await this.#createCall();
        await call.revoke(await call.load(id));
        if (call.unsafeLogouts.length > 0) return this.#schedule();
      } catch (error) {
        if (isRetryable(error, { isLongRunning: true })) return this.#schedule();
        this.#warn(String(error));
      }
      this.#ids.delete(id);
    }
  }
}
