/**
 * Returns the controller's signal, patched to call `check` whenever the signal's state is read. After a process pause,
 * user code may run before overdue timers fire. `check` can then abort the signal before that code sees a stale state.
 */
export function checkedSignal(controller: AbortController, check: () => void): AbortSignal {
  const { signal } = controller;
  const { prototype } = AbortSignal;
  const checkThenRead = <Value>(read: () => Value): Value => {
    check();
    return read();
  };
  Object.defineProperties(signal, {
    aborted: { get: () => checkThenRead(() => Reflect.get(prototype, 'aborted', signal)) },
    reason: { get: () => checkThenRead(() => Reflect.get(prototype, 'reason', signal) as unknown) },
    throwIfAborted: { value: () => checkThenRead(() => prototype.throwIfAborted.call(signal)) },
  });
  return signal;
}
