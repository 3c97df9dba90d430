/** A hook that sends a request to the cluster, and a placeholder to show until the response arrives. */
import { type Signal, useSignal } from '@preact/signals';
import type { JSX } from 'preact';
import { useEffect } from 'preact/hooks';

export type RequestState<Value> =
  | { readonly type: 'waiting' }
  | { readonly type: 'failed'; readonly message: string }
  | { readonly type: 'loaded'; readonly value: Value };

/** Sends the request again whenever `key` changes. Responses to earlier requests are ignored. */
export function useRequest<Value>(request: () => Promise<Value>, key: string): Signal<RequestState<Value>> {
  const requestState = useSignal<RequestState<Value>>({ type: 'waiting' });
  useEffect(() => {
    let isOutdated = false;
    const setIfCurrent = (state: RequestState<Value>): void => {
      if (!isOutdated) requestState.value = state;
    };
    request().then(
      (value) => setIfCurrent({ type: 'loaded', value }),
      (error: Error) => setIfCurrent({ type: 'failed', message: error.message }),
    );
    return () => {
      isOutdated = true;
    };
  }, [key]);
  return requestState;
}

/** The loading or error message that is shown in place of a response. */
export function RequestStatus({ state }: { readonly state: RequestState<unknown> }): JSX.Element | null {
  if (state.type === 'loaded') return null;
  return (
    <p class="quiet-text" role="status">
      {state.type === 'failed' ? state.message : 'Reading …'}
    </p>
  );
}
