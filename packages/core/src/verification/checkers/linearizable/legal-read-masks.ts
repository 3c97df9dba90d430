import { type SlotActions, UNAVAILABLE } from './candidates.ts';
import type { Machine } from './machine.ts';

/**
 * Caches which pending reads are legal in each model state, as one bit mask per state. The cache pays off because the
 * search visits the same state many times.
 */
export class LegalReadMasks {
  masks = new Int32Array(64);
  #cachedGenerations = new Int32Array(64);
  #generation = 0;
  #wordsPerMask = 1;

  /** Clears the cache. Call this whenever the operations in progress have changed. */
  reset(wordsPerMask: number): void {
    this.#wordsPerMask = wordsPerMask;
    this.#generation = (this.#generation + 1) | 0;
  }

  /** Returns the offset of a state's bit mask in `masks`, and computes the mask if it is not cached. */
  getMaskOffset(state: number, machine: Machine, actions: SlotActions): number {
    const offset = state * this.#wordsPerMask;
    if (state >= this.#cachedGenerations.length || offset + this.#wordsPerMask > this.masks.length) this.#grow(state);
    if (this.#cachedGenerations[state] === this.#generation) return offset;
    this.#cachedGenerations[state] = this.#generation;
    this.masks.fill(0, offset, offset + this.#wordsPerMask);
    for (let slot = 0; slot < actions.length; slot++) {
      const action = actions[slot] as number;
      if (action === UNAVAILABLE || !machine.isReadOnly(action) || machine.step(state, action) !== state) continue;
      const word = offset + (slot >>> 5);
      this.masks[word] = (this.masks[word] as number) | (1 << (slot & 31));
    }
    return offset;
  }

  #grow(state: number): void {
    const generations = new Int32Array(Math.max(this.#cachedGenerations.length, 2 * (state + 1)));
    generations.set(this.#cachedGenerations);
    const masks = new Int32Array(generations.length * this.#wordsPerMask);
    masks.set(this.masks);
    [this.#cachedGenerations, this.masks] = [generations, masks];
  }
}
