/**
 * The crash points that programs name, such as the end of a step's function. They lie between an effect and its record,
 * which a crash at a random time rarely hits.
 */

interface ArmedCrash {
  readonly members: readonly number[];
  readonly power: boolean;
}

/** A crash that has happened at a named point. */
export interface AimedCrash extends ArmedCrash {
  readonly atUs: number;
  readonly point: string;
  /** Identifies the work that was hit, such as a job's id and value. */
  readonly subject: string;
}

/** Stands for any point that no member has passed yet, such as a rare step, or one with an id in its name. */
export const UNSEEN_POINT = '';

/** Not part of a simulation's saved state, because only programs pass such points, and they cannot be saved. */
export class NamedCrashPoints {
  readonly crashes: AimedCrash[] = [];
  readonly #membersByPoint = new Map<string, Set<number>>();
  /** In the order of arming. */
  readonly #armedByPoint = new Map<string, { readonly crash: ArmedCrash; passCount: number }>();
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

  wasPassed(point: string): boolean {
    return this.#membersByPoint.has(point);
  }

  arm(point: string, crash: ArmedCrash): void {
    this.#armedByPoint.set(point, { crash, passCount: 0 });
    this.#armingCounts.set(point, (this.#armingCounts.get(point) ?? 0) + 1);
  }

  disarm(): void {
    this.#armedByPoint.clear();
  }

  /** Returns the crash that the member must perform now, or null. */
  pass(member: number, visit: Omit<AimedCrash, keyof ArmedCrash>): Pick<ArmedCrash, 'power'> | null {
    const { point } = visit;
    const passedBy = this.#membersByPoint.get(point);
    this.#membersByPoint.set(point, (passedBy ?? new Set<number>()).add(member));
    for (const target of passedBy === undefined ? [point, UNSEEN_POINT] : [point]) {
      const armed = this.#armedByPoint.get(target);
      if (armed?.crash.members.includes(member) !== true) continue;
      // It yields once to each crash that was armed before it. Otherwise no job would survive until its late steps.
      if (target !== UNSEEN_POINT && armed.passCount++ < this.#countArmedBefore(target)) continue;
      const { crash } = armed;
      this.#armedByPoint.delete(target);
      this.crashes.push({ ...visit, members: crash.members, power: crash.power });
      return crash;
    }
    return null;
  }

  #countArmedBefore(point: string): number {
    return [...this.#armedByPoint.keys()].filter((each) => each !== UNSEEN_POINT).indexOf(point);
  }
}
