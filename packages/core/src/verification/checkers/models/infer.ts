import { checkArgument, STRING } from '../../../base/argument-checks.ts';
import { PolderError } from '../../../base/error.ts';
import { checkEvents } from '../arguments.ts';
import { type HistoryEvent, malformedHistoryError, type PositionFormatter } from '../history.ts';
import { APPEND_LOG } from './append-log.ts';
import { COUNTER } from './counter.ts';
import { LOCK } from './lock.ts';
import type { Model } from './model.ts';
import { QUEUE } from './queue.ts';
import { CAS_REGISTER, isRegister, REGISTER } from './registers.ts';
import { SET } from './set.ts';
import { TEXT } from './text.ts';

/** All models. `polder check --model` accepts their names. */
export const MODELS: readonly Model[] = [CAS_REGISTER, REGISTER, APPEND_LOG, QUEUE, SET, LOCK, COUNTER, TEXT];

/** Maps the usual function names of key-value stores to the names that the models use. */
const FUNCTION_ALIASES: ReadonlyMap<string, string> = new Map([
  ['get', 'read'],
  ['put', 'write'],
]);

/** Returns the model with this name. Throws `UnknownModel`. */
export function getModelByName(name: string): Model {
  const match = MODELS.find((model) => model.name === name);
  if (match !== undefined) return match;
  throw new PolderError('UnknownModel', `there is no model "${name}": use one of ${MODELS.map(getName).join(', ')}`);
}

/** Returns a history with `get` and `put` translated to `read` and `write`, for display. */
export function normalizeFunctionNames(history: readonly HistoryEvent[]): readonly HistoryEvent[] {
  checkEvents(history, 'normalizeFunctionNames(events)');
  if (!history.some(({ f }) => FUNCTION_ALIASES.has(f))) return history;
  return history.map((event) => ({ ...event, f: FUNCTION_ALIASES.get(event.f) ?? event.f }));
}

/** Whether the function name `f` is an alias of one of the model's functions. */
export function isAlias(f: string, model: Model): boolean {
  const modelFunction = FUNCTION_ALIASES.get(f);
  return (
    modelFunction !== undefined && !Object.hasOwn(model.functions, f) && Object.hasOwn(model.functions, modelFunction)
  );
}

/**
 * Translates an event into the model's function names. Many stores return an empty string for a missing key, so for
 * registers an empty string becomes null.
 */
export function resolveAlias(model: Model, event: HistoryEvent): HistoryEvent {
  if (!isAlias(event.f, model)) return event;
  const value = event.value === '' && isRegister(model) ? null : event.value;
  return { ...event, f: FUNCTION_ALIASES.get(event.f) as string, value };
}

/**
 * Returns the other models that fit a history's operations and might give a different verdict than the inferred model.
 * If the verdicts differ, only the user can tell which model is right.
 */
export function findAlternativeModels(history: readonly HistoryEvent[], inferred: string): readonly Model[] {
  const usage = 'findAlternativeModels(events, verdict.model)';
  checkEvents(history, usage);
  checkArgument(STRING, inferred, 'inferred', usage);
  const functions = [...new Set(history.map(({ f }) => FUNCTION_ALIASES.get(f) ?? f))];
  return MODELS.filter(({ name, functions: modelFunctions }) => {
    // The cas-register model subsumes the register model. It also subsumes the text model if nothing is appended.
    const isSubsumed = name === 'register' || (name === 'text' && functions.includes('write'));
    return name !== inferred && !isSubsumed && functions.every((f) => Object.hasOwn(modelFunctions, f));
  });
}

/** Infers the model of an object from the operations of a history. */
export class ModelInference {
  #candidates: readonly Model[] = MODELS;
  readonly #functions = new Set<string>();
  #hasAdds = false;
  #addsNonIntegers = false;
  #readsIntegers = false;
  #readsLists = false;
  #readsStrings = false;
  #writesNonStrings = false;

  /** Adds an event. Throws `MalformedHistory` if no model supports all the functions seen so far. */
  add(event: HistoryEvent, position: number, formatPosition: PositionFormatter): void {
    const { type, value } = event;
    const f = FUNCTION_ALIASES.get(event.f) ?? event.f;
    if (type === 'invoke' && typeof (value ?? '') !== 'string') this.#writesNonStrings = true;
    if (!this.#functions.has(f)) this.#narrow(f, event.f, position, formatPosition);
    if (f === 'add') {
      this.#hasAdds = true;
      if (type === 'invoke' && !Number.isSafeInteger(value)) this.#addsNonIntegers = true;
    }
    if (f !== 'read' || type !== 'ok') return;
    if (typeof value === 'string') this.#readsStrings = true;
    if (Array.isArray(value)) this.#readsLists = true;
    if (typeof value === 'number') this.#readsIntegers = true;
  }

  #narrow(f: string, recordedName: string, position: number, formatPosition: PositionFormatter): void {
    const possibleModels = this.#candidates.filter((model) => model !== TEXT || !this.#writesNonStrings);
    const remaining = possibleModels.filter((model) => Object.hasOwn(model.functions, f));
    if (remaining.length === 0) {
      const supportedFunctions = new Set(possibleModels.flatMap((model) => Object.keys(model.functions)));
      const problem = `has the unknown f ${JSON.stringify(recordedName)}: use one of ${[...supportedFunctions].join(', ')}`;
      throw malformedHistoryError(formatPosition(position), problem);
    }
    this.#candidates = remaining;
    this.#functions.add(f);
  }

  /**
   * The model that an online checker can commit to, or null if more events are needed. This getter may choose a
   * model while `text` (the string model) is still a candidate.
   */
  get finalModel(): Model | null {
    if (!this.#candidates.includes(CAS_REGISTER)) {
      if (!this.#fitsSetAndCounter) return this.model;
      if (this.#addsNonIntegers || this.#readsLists || this.#readsIntegers) return this.model;
      return null;
    }
    return this.#candidates.includes(SET) ? null : CAS_REGISTER;
  }

  /**
   * The most likely model. A history with only reads suggests a register. A history with `add` suggests a counter if
   * its reads and adds use integers, and a set otherwise.
   */
  get model(): Model {
    if (this.#candidates.includes(CAS_REGISTER)) return CAS_REGISTER;
    if (this.#candidates.includes(TEXT) && (this.#readsStrings || this.#candidates.length === 1)) return TEXT;
    if (this.#fitsSetAndCounter) return this.#readsIntegers && !this.#addsNonIntegers ? COUNTER : SET;
    return this.#candidates[0] as Model;
  }

  get #fitsSetAndCounter(): boolean {
    return this.#hasAdds && this.#candidates.includes(SET) && this.#candidates.includes(COUNTER);
  }
}

function getName(model: Model): string {
  return model.name;
}
