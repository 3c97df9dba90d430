/**
 * The crash points that programs name, such as the end of a step's function. They lie between an effect and its record,
 * which a crash at a random time rarely hits.
 */

interface ArmedCrash {
  readonly members: readonly number[];
  readonly power: boolean;
}

/** Stands for any point that no member has passed yet, such as a rare step, or one with an id in its name. */
export const UNSEEN_POINT = '';

/** Not part of a simulation's saved state, because only programs pass such points, and they cannot be saved. */
export class NamedCrashPoints {
  readonly #membersByPoint = new Map<string, Set<number>>();
  readonly #armedByPoint = new Map<string, ArmedCrash>();
  readonly #armingCounts = new Map<string, number>();

  /** Returns the points that any of these members has passed, and that have been armed least often. */
  listTargets(members: readonly number[]): string[] {
    const passed = [...this.#membersByPoint].flatMap(([point, passedBy]) =>
      members.some((member) => passedBy.has(member)) ? point : [],
    );
    const countArmings = (point: string): number => this.#armingCounts.get(point) ?? 0;
    const leastCount = passed.reduce((least, point) => Math.min(least, countArmings(point)), Infinity);
    return passed.filter((point) => countArmings(point) === leastCount);
  }

  arm(point: string, crash: ArmedCrash): void {
    this.#armedByPoint.set(point, crash);
    this.#armingCounts.set(point, (this.#armingCounts.get(point) ?? 0) + 1);
  }

  disarm(): void {
    this.#armedByPoint.clear();
  }

  /** Returns the crash that the member must perform now, or null. */
  pass(member: number, point: string): Pick<ArmedCrash, 'power'> | null {
    const passedBy = this.#membersByPoint.get(point);
    this.#membersByPoint.set(point, (passedBy ?? new Set<number>()).add(member));
    for (const target of passedBy === undefined ? [point, UNSEEN_POINT] : [point]) {
      const crash = this.#armedByPoint.get(target);
      if (crash?.members.includes(member) === true && this.#armedByPoint.delete(target)) return crash;
    }
    return null;
  }
}
