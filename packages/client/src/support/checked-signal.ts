/**
 * Returns the controller's signal, which calls `check` before it says whether it is aborted. After a pause, a process may
 * run the program's code before overdue timers; `check` then aborts the signal in time.
 */
export function checkedSignal(controller: AbortController, check: () => void): AbortSignal {
  const { signal } = controller;
  const { prototype } = AbortSignal;
  const checked = <Value>(then: () => Value): Value => {
    check();
    return then();
  };
  Object.defineProperties(signal, {
    aborted: { get: () => checked(() => Reflect.get(prototype, 'aborted', signal)) },
    reason: { get: () => checked(() => Reflect.get(prototype, 'reason', signal) as unknown) },
    throwIfAborted: { value: () => checked(() => prototype.throwIfAborted.call(signal)) },
  });
  return signal;
}
