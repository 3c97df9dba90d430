/** Builds an event table from the events of an `EventRecorder` that were saved as JSON. */
import {
  createValidator,
  looseFields,
  OBJECT,
  oneOf,
  orNull,
  STRING,
  type Validator,
} from '../../base/argument-checks.ts';
import { PolderError } from '../../base/error.ts';
import { isMemberId } from '../member-id.ts';
import type { LoggedEvent } from './event.ts';
import { EventTable, MAX_COUNT } from './event-table.ts';

type JsonEvent = Partial<Omit<LoggedEvent, 'clock'>> &
  Pick<LoggedEvent, 'process' | 'text'> & { readonly clock: Readonly<Record<string, number>> };

const EXAMPLE_EVENT = '{"process":"alice","clock":{"alice":1},"text":"starts"}';
const PROCESS_VALIDATOR = createValidator(
  (value) => typeof value === 'string' && isMemberId(value),
  'a string of 1 to 255 bytes',
);
const COUNT_VALIDATOR = createValidator(
  (value) => Number.isInteger(value) && Number(value) >= 0 && Number(value) <= MAX_COUNT,
  `a whole number from 0 to ${MAX_COUNT}`,
);

const validateClock: Validator = (clock, name) => {
  let problem = OBJECT(clock, name);
  for (const [process, count] of Object.entries(clock ?? {}))
    problem ??= PROCESS_VALIDATOR(process, `each key of ${name}`) ?? COUNT_VALIDATOR(count, `${name}.${process}`);
  return problem;
};

const EVENT_VALIDATOR = looseFields(
  {
    process: PROCESS_VALIDATOR,
    clock: validateClock,
    text: STRING,
    kind: orNull(oneOf('local', 'send', 'receive')),
    key: orNull(STRING),
  },
  'process',
  'clock',
  'text',
);

/**
 * Takes each parsed value with the line on which it begins. Does not check that the clocks are consistent. Throws
 * `MalformedEvent` if a value is not an event, and `EventLogLimit`.
 */
export function tableFromJsonValues(values: Iterable<{ readonly value: unknown; readonly line: number }>): EventTable {
  const table = new EventTable();
  for (const { value, line } of values) {
    const problem = EVENT_VALIDATOR(value, 'event');
    if (problem !== null) {
      throw new PolderError(
        'MalformedEvent',
        `line ${line}: ${problem}. Save the events of an EventRecorder as one JSON array, or one per line, such as ${EXAMPLE_EVENT}`,
      );
    }
    const { process, clock, kind = null, key = null, text, data } = value as JsonEvent;
    const event = table.append(table.slotOf(process), kind, key, text, line);
    for (const [id, count] of Object.entries(clock)) if (count > 0) table.setCount(event, table.slotOf(id), count);
    if (data !== undefined) table.data.set(event, data);
  }
  return table;
}
