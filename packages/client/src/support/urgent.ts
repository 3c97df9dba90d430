/** A request whose options have this key does not wait behind the client's other calls. */
export const URGENT: unique symbol = Symbol.for('polder.urgent');

export function asUrgent<Options extends object>(options: Options): Options {
  return { ...options, [URGENT]: true };
}
