/** Merges several async iterables into one. */
import { WakeUpSignal } from '../recipes/shared/wake-up-signal.ts';

interface SettledRead<T> {
  readonly source: number;
  /** Returns the result of the read, or throws its error. */
  readonly unwrap: () => IteratorResult<T, void>;
}

/**
 * Yields values as they arrive, each with the index of its source. Applies backpressure: a source is not read again
 * until its last value is consumed. If `shouldContinueSameSource` returns true for a value, the next value comes from the same
 * source.
 */
export async function* mergeStreams<T>(
  sources: readonly AsyncIterable<T>[],
  shouldContinueSameSource: (value: T) => boolean = () => false,
): AsyncGenerator<{ readonly source: number; readonly value: T }, void, void> {
  const iterators = sources.map((source) => source[Symbol.asyncIterator]() as AsyncIterator<T, void>);
  const settledReads: SettledRead<T>[] = [];
  const wakeUp = new WakeUpSignal();
  const read = (source: number): void => {
    const add = (unwrap: SettledRead<T>['unwrap']): void => {
      settledReads.push({ source, unwrap });
      wakeUp.notify();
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
  for (let openCount = iterators.length; openCount > 0;) {
    await wakeUp.wait();
    for (const { source, unwrap } of settledReads.splice(0)) {
      let result: IteratorResult<T, void> | undefined = unwrap();
      while (result !== undefined && result.done !== true) {
        yield { source, value: result.value };
        if (!shouldContinueSameSource(result.value)) break;
        result = await iterators[source]?.next();
      }
      if (result?.done === true) openCount--;
      else read(source);
    }
  }
}
