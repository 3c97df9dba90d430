/**
 * Returns the controller's signal, patched to call `check` whenever its state is read. After a process pause, user code
 * may run before overdue timers fire, and `check` can then abort the signal in time.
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
