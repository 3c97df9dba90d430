/** Tells one waiting loop that there is something to do. A notice that comes while nobody waits is kept. */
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
