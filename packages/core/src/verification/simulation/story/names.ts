/** Finds the jobs and keys that a violation names, and the steps of a story that use them. */
import type { Json } from '../protocol.ts';
import { getRecipe, type StoryStep } from './step.ts';

const WORD_CHARACTER = /[\p{L}\p{N}_-]/u;

export class Names {
  readonly #names: readonly string[];

  /**
   * Looks for ids, keys and ends of keys in the sentence. Without an id, a value of a job may stand for that job. A number
   * may be a count instead, so it is a name only if it identifies a job in `repeatedSteps`.
   */
  constructor(steps: readonly StoryStep[], sentence: string, repeatedSteps: readonly StoryStep[]) {
    const recipes = steps.flatMap((step) => getRecipe(step) ?? []);
    const suspectNames = new Set(repeatedSteps.flatMap(listIdentities));
    const findMentioned = (candidates: readonly string[]): string[] =>
      [...new Set(candidates)].filter(
        (name) => mentions(sentence, name) && (!isNumber(name) || suspectNames.has(name)),
      );
    const keys = [...new Set(recipes.flatMap(({ keys = [] }) => keys))];
    const keyEnds = keys.flatMap((key) => (mentions(sentence, key) ? [] : key.slice(key.lastIndexOf('/') + 1)));
    const ids = findMentioned(recipes.flatMap(({ job }) => job?.id ?? []));
    const values = ids.length > 0 ? [] : recipes.flatMap(({ job }) => listLeaves(job?.data ?? null));
    // An end without a digit is rather a word of the sentence than an id.
    this.#names = [...ids, ...findMentioned([...keys, ...keyEnds.filter((end) => /\d/.test(end)), ...values])];
  }

  get areAllNumbers(): boolean {
    return this.#names.every(isNumber);
  }

  readonly occurIn = (text: string): boolean => this.#names.some((name) => mentions(text, name));
  readonly areUsedBy = (step: StoryStep): boolean => listSubjects(step).some(this.occurIn);
}

/** Returns the texts by which a violation can name the step's job or operation. */
export function listIdentities(step: StoryStep): string[] {
  if (step.event.type === 'asked') return listLeaves([step.event.operation.key, step.event.operation.value] as Json);
  const job = getRecipe(step)?.job;
  return job === undefined ? [] : [job.id, ...listLeaves(job.data ?? null)];
}

/** Returns the texts that say what a step is about. A response is not among them, because it may list all jobs. */
function listSubjects(step: StoryStep): string[] {
  const deed = step.event.type === 'did' ? step.event.deed : undefined;
  if (deed?.type === 'request') return [deed.line, deed.data];
  if (deed?.type === 'print' || deed?.type === 'command') return [deed.data];
  return [...listIdentities(step), ...(getRecipe(step)?.keys ?? [])];
}

function listLeaves(value: Json): string[] {
  if (typeof value === 'string' || typeof value === 'number') return [String(value)];
  return typeof value === 'object' && value !== null ? Object.values(value).flatMap(listLeaves) : [];
}

/** Whether `name` occurs in `text` as a whole word. */
function mentions(text: string, name: string): boolean {
  if (name === '') return false;
  for (let index = text.indexOf(name); index >= 0; index = text.indexOf(name, index + 1))
    if (!WORD_CHARACTER.test(text.charAt(index - 1) + text.charAt(index + name.length))) return true;
  return false;
}

function isNumber(text: string): boolean {
  return /^[\d.-]+$/.test(text);
}
