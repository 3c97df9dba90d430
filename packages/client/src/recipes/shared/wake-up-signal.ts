/** Wakes one waiting loop. A notification that arrives while nobody waits is kept for the next `wait`. */
export class WakeUpSignal {
  #isPending = false;
  #wake: () => void = () => undefined;

  readonly notify = (): void => {
    this.#isPending = true;
    this.#wake();
  };

  async wait(): Promise<void> {
    if (!this.#isPending) {
      await new Promise<void>((resolve) => {
        this.#wake = resolve;
      });
    }
    this.#isPending = false;
  }
}
