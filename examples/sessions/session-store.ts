import { callbackify } from 'node:util';
import type { Registers } from '@polder/client';
import { type SessionData, Store } from 'express-session';

type Callback = (error: unknown) => void;

/**
 * A store for express-session. It has no `touch`, so a session ends 30 minutes after its last change. A refresh on one
 * side of a partition could otherwise undo a logout on the other.
 */
export class RegisterStore extends Store {
  readonly #registers: Registers;

  constructor(registers: Registers) {
    super();
    this.#registers = registers;
  }

  get(id: string, done: (error: unknown, session?: SessionData) => void): void {
    callbackify(async () => (await this.#registers.read(`sessions/${id}`)).entry?.json<SessionData>())(done);
  }

  set(id: string, session: SessionData, done: Callback = () => {}): void {
    callbackify(() => this.#registers.write(`sessions/${id}`, JSON.stringify(session), { ttl: '30m' }))(done);
  }

  destroy(id: string, done: Callback = () => {}): void {
    callbackify(() => this.#registers.delete(`sessions/${id}`))(done);
  }
}
