/** Tells one waiting loop that there is something to do. A notice that comes while nobody waits is kept. */
export class Notice {
  #isGiven = false;
  #wake: () => void = () => undefined;

  readonly give = (): void => {
    this.#isGiven = true;
    this.#wake();
  };

  async given(): Promise<void> {
    if (!this.#isGiven) {
      await new Promise<void>((resolve) => {
        this.#wake = resolve;
      });
    }
    this.#isGiven = false;
  }
}
