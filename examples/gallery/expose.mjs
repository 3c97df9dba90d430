/** Provides the simulator's `expose` in a real process. `real.ts` requests the state over IPC. */
globalThis.polder = {
  expose: (state) => process.on('message', (message) => message === 'state' && process.send({ state: state() })),
  reached() {},
};
// A member must not outlive the script that started it.
process.on('disconnect', () => process.exit());
