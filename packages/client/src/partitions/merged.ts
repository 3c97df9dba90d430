/** Several streams as one. */
import { WakeUpSignal } from '../recipes/shared/wake-up-signal.ts';

interface Arrived<T> {
  readonly source: number;
  readonly next: () => IteratorResult<T, void>;
}

/**
 * Yields what arrives, with the number of its source. Reads no further in a source before the program has taken its last value, so
 * nothing piles up. `isPart`: more values that belong to this one follow, and must not be separated from it.
 */
export async function* merged<T>(
  sources: readonly AsyncIterable<T>[],
  isPart: (value: T) => boolean = () => false,
): AsyncGenerator<{ readonly source: number; readonly value: T }, void, void> {
  const iterators = sources.map((source) => source[Symbol.asyncIterator]() as AsyncIterator<T, void>);
  const arrived: Arrived<T>[] = [];
  const news = new WakeUpSignal();
  const read = (source: number): void => {
    const add = (next: Arrived<T>['next']): void => {
      arrived.push({ source, next });
      news.notify();
    };
    iterators[source]?.next().then(
      (result) => add(() => result),
      (error: unknown) =>
        add(() => {
          throw error;
        }),
    );
  };
  for (const source of iterators.keys()) read(source);
  for (let open = iterators.length; open > 0; ) {
    await news.wait();
    for (const { source, next } of arrived.splice(0)) {
      let result: IteratorResult<T, void> | undefined = next();
      while (result !== undefined && result.done !== true) {
        yield { source, value: result.value };
        if (!isPart(result.value)) break;
        result = await iterators[source]?.next();
      }
      if (result?.done === true) open--;
      else read(source);
    }
  }
}
