/**
 * Returns the controller's signal, patched to call `check` whenever its state is read. After a process pause, user code
 * may run before overdue timers fire, and `check` can then abort the signal in time.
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
