/** Reads the fields of values whose shape is unknown. */

export type Fields = Readonly<Record<string, unknown>>;

/** Bounds the walk through an error's causes. */
const MAX_CAUSES = 10;

/** Yields the error and its causes. */
export function* causeChain(error: unknown): Generator<Fields> {
  let current = error;
  for (let count = 0; count < MAX_CAUSES && typeof current === 'object' && current !== null; count++) {
    yield current as Fields;
    current = (current as Fields)['cause'];
  }
}

export function asFields(value: unknown): Fields {
  return typeof value === 'object' && value !== null ? (value as Fields) : {};
}
