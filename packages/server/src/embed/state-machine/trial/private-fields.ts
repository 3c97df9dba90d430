/** Reads the private fields of objects, which only the inspector can see. */
import type { Runtime, Session } from 'node:inspector';
import { runInThisContext } from 'node:vm';

const MAILBOX_NAME = 'polder.privateFields';

/** Carries an object to the inspector, and the values of its fields back. */
interface Mailbox {
  object?: object;
  values?: unknown[];
}

export class PrivateFieldReader implements Disposable {
  readonly #mailbox: Mailbox = {};
  #session: Session | null = null;
  #mailboxId: string | undefined;

  /** Returns the fields by name. There are none where inspector sessions are unavailable, as in the simulator. */
  read(object: object): Map<string, unknown> {
    try {
      this.#mailbox.object = object;
      const { objectId } = this.#callOnMailbox('function () { return this.object; }');
      const { privateProperties = [] } = this.#post<{ privateProperties?: Runtime.PropertyDescriptor[] }>(
        'Runtime.getProperties',
        { objectId, ownProperties: true },
      );
      const fields = privateProperties.filter(({ value }) => value !== undefined);
      const values = fields.map(({ value }) => value as Runtime.RemoteObject);
      this.#callOnMailbox(
        'function (...values) { this.values = values; }',
        values.map(({ value, unserializableValue, objectId }) => ({ value, unserializableValue, objectId })),
      );
      return new Map(fields.map(({ name }, index) => [name, this.#mailbox.values?.[index]]));
    } catch {
      return new Map();
    }
  }

  [Symbol.dispose](): void {
    this.#session?.disconnect();
  }

  #callOnMailbox(functionDeclaration: string, values: readonly Runtime.CallArgument[] = []): Runtime.RemoteObject {
    this.#mailboxId ??= this.#connect();
    const parameters = { objectId: this.#mailboxId, functionDeclaration, arguments: values };
    return this.#post<Runtime.CallFunctionOnReturnType>('Runtime.callFunctionOn', parameters).result;
  }

  /** Returns the inspector's id of the mailbox. */
  #connect(): string | undefined {
    const session = new (process.getBuiltinModule('node:inspector').Session)();
    session.connect();
    this.#session = session;
    // The inspector evaluates in the main context, which is not this module's under some test runners.
    const mainGlobal = runInThisContext('globalThis') as Record<symbol, unknown>;
    mainGlobal[Symbol.for(MAILBOX_NAME)] = this.#mailbox;
    try {
      const expression = `globalThis[Symbol.for('${MAILBOX_NAME}')]`;
      return this.#post<Runtime.EvaluateReturnType>('Runtime.evaluate', { expression }).result.objectId;
    } finally {
      delete mainGlobal[Symbol.for(MAILBOX_NAME)];
    }
  }

  /** A session in the same thread answers before `post` returns. */
  #post<Result>(method: string, parameters: object): Result {
    let answer: unknown;
    this.#session?.post(method, parameters, (_error, result) => (answer = result));
    return answer as Result;
  }
}
