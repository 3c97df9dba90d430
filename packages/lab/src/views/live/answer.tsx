/** Requests to the members, and the placeholder that is shown until they are answered. */
import { type Signal, useSignal } from '@preact/signals';
import type { JSX } from 'preact';
import { useEffect } from 'preact/hooks';

export type Answer<Value> =
  | { readonly type: 'waiting' }
  | { readonly type: 'failed'; readonly sentence: string }
  | { readonly type: 'found'; readonly value: Value };

/** Repeats the request whenever `about` changes. Responses to earlier requests are ignored. */
export function useAnswer<Value>(ask: () => Promise<Value>, about: string): Signal<Answer<Value>> {
  const answer = useSignal<Answer<Value>>({ type: 'waiting' });
  useEffect(() => {
    let isOutdated = false;
    const set = (given: Answer<Value>): void => {
      if (!isOutdated) answer.value = given;
    };
    ask().then(
      (value) => set({ type: 'found', value }),
      (error: Error) => set({ type: 'failed', sentence: error.message }),
    );
    return () => {
      isOutdated = true;
    };
  }, [about]);
  return answer;
}

/** Says why there is nothing to show. */
export function Unanswered({ answer }: { readonly answer: Answer<unknown> }): JSX.Element | null {
  if (answer.type === 'found') return null;
  return (
    <p class="quiet-text" role="status">
      {answer.type === 'failed' ? answer.sentence : 'Reading …'}
    </p>
  );
}
