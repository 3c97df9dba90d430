/**
 * Uses one exactly-once session for a whole run, as the manual says. It saves the token and the open command in a
 * journal that survives crashes, and the next holder on its machine resumes from there.
 */
import { oracle } from './current-oracle.ts';

export class SessionHolder {
  #journal;
  #member;
  #session = null;
  #failure = false;

  constructor(machine, member) {
    // The previous holder may still be running, so it must not write to this journal.
    this.#journal = { token: undefined, command: null, ...oracle.sessionJournals[machine] };
    oracle.sessionJournals[machine] = this.#journal;
    this.#member = member;
  }

  /** Sends the open command, or else `next`. `send` gets the session, the command and the options. */
  async step(next, limit, send) {
    const journal = this.#journal;
    this.#session ??= await this.#member.session(journal.token, limit);
    const retry = journal.command !== null && this.#failure;
    if (journal.command === null) this.#save(next);
    try {
      await send(this.#session, journal.command, { ...limit, retry });
      this.#failure = false;
      // A holder may die before it has recorded the result.
      if (oracle.draw(2) === 0) this.#session = null;
      else this.#save(null);
    } catch (error) {
      if (error.code === 'SessionMisused') oracle.fail('Sessions resume', `${journal.command}: ${error.message}`);
      this.#failure = error;
      if (error.outcome === 'notApplied' || oracle.draw(4) === 0) this.#save(null);
      throw error;
    }
  }

  #save(command) {
    Object.assign(this.#journal, { token: this.#session.token, command });
  }
}
