/**
 * The oracle for the captions of the Cluster, Break it, Consistency and Load views. Each sentence that a view shows
 * must match one claim, whose check decides from independently observed facts whether the sentence is true.
 */
import { readFileSync } from 'node:fs';
import { randomAt, scaleRandom } from '@polder/core/internal';

/** Decides whether a sentence is true. It gets the groups that the claim's pattern has captured. */
type Check<Facts> = (facts: Facts & { readonly caption: string }, ...groups: string[]) => boolean;

export interface Claim<Facts> {
  readonly pattern: RegExp;
  readonly check: Check<Facts>;
}

const PLACEHOLDERS: Readonly<Record<string, string>> = {
  name: '[A-K]',
  names: '[A-K](?:(?:, | and )[A-K])*',
  number: '[\\d,]+|no|[Oo]ne|[Tt]wo|[Tt]hree|[Ff]our|[Ff]ive|[Ss]ix|[Ss]even',
  write: '\\S+ = \\S*?|no \\S+?|[a-z]\\S*?',
};
const NUMBER_WORDS = ['no', 'one', 'two', 'three', 'four', 'five', 'six', 'seven'];

/** `template` is a regular expression for a whole sentence, without its full stop. Each `<placeholder>` is captured. */
export function claim<Facts>(template: string, check: Check<Facts>): Claim<Facts> {
  const source = template.replace(/<(\w+)>/g, (_, placeholder: string) => `(${PLACEHOLDERS[placeholder]})`);
  return { pattern: new RegExp(`^${source}[.?]$`), check };
}

export function parseNames(text: string): number[] {
  return (text.match(/\b[A-K]\b/g) ?? []).map((name) => name.charCodeAt(0) - 64);
}

export function parseNumber(text: string): number {
  return /\d/.test(text) ? Number(text.replaceAll(',', '')) : NUMBER_WORDS.indexOf(text.toLowerCase());
}

/** Whether `text` names exactly these members. */
export function namesExactly(text: string, ids: readonly number[]): boolean {
  return parseNames(text).join() === ids.join();
}

export interface Random {
  below(bound: number): number;
  pick<Item>(items: readonly Item[]): Item;
}

export function createRandom(seed: number): Random {
  let draws = 0;
  const below = (bound: number): number => scaleRandom(randomAt(seed, 0, 0, draws++), bound);
  return { below, pick: <Item>(items: readonly Item[]) => items[below(items.length)] as Item };
}

export class Oracle {
  readonly #reachedClaims = new Set<object>();
  readonly #captions = new Set<string>();

  /** Throws if a sentence of the caption is false or has no claim. `describeRun` says how to reproduce the caption. */
  check<Facts>(claims: readonly Claim<Facts>[], text: string, facts: Facts, describeRun: () => string): void {
    const caption = text.replace(/\s+/g, ' ').trim();
    this.#captions.add(caption);
    for (const sentence of caption.split(/(?<=[.?]) /)) {
      const match = claims.find(({ pattern }) => pattern.test(sentence));
      const groups = match?.pattern.exec(sentence)?.slice(1) ?? [];
      if (match?.check({ ...facts, caption }, ...groups) !== true) {
        const problem = match === undefined ? 'has no check' : 'is false';
        throw new Error(`"${sentence}" ${problem}, in "${caption}". ${describeRun()}`);
      }
      this.#reachedClaims.add(match);
    }
  }

  listUnreachedClaims(claims: readonly Claim<never>[]): string[] {
    return claims.filter((each) => !this.#reachedClaims.has(each)).map(({ pattern }) => pattern.source);
  }

  /** Lists the phrases in a source file that no caption has shown. They would otherwise escape without a claim. */
  async listUnshownPhrases(file: URL): Promise<string[]> {
    // A static import would race with the tests' loader, which requires the same parser for JSX.
    const { parseSync, Visitor } = await import('vite');
    const texts: string[] = [];
    new Visitor({
      Literal: ({ value }) => void (typeof value === 'string' && texts.push(value)),
      TemplateElement: ({ value }) => void texts.push(value.cooked ?? ''),
    }).visit(parseSync(file.pathname, readFileSync(file, 'utf8')).program);
    const shown = [...this.#captions].join('\n');
    const phrases = texts.map((text) => text.replace(/\s+/g, ' ').trim()).filter((text) => /\w \w/.test(text));
    return phrases.filter((phrase) => !shown.includes(phrase));
  }
}
