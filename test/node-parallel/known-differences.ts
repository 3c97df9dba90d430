/** Node tests that are known to behave differently in the simulator, grouped by reason. */
export const KNOWN_DIFFERENCES: Readonly<Record<string, readonly string[]>> = {
  'Invalid arguments and calls are accepted, or rejected with a different message.': [
    ...['dgram-close-signal', 'dgram-connect', 'dgram-send-address-types', 'dgram-send-bad-arguments', 'dgram-setTTL'],
    ...['net-connect-options-invalid', 'net-connect-options-port', 'net-dns-custom-lookup', 'net-options-lookup'],
    ...['net-server-listen-options', 'net-server-listen-options-signal', 'net-socket-connect-invalid-autoselectfamily'],
    ...['net-socket-connect-invalid-autoselectfamilyattempttimeout', 'process-cpuUsage'],
    ...['process-env-ignore-getter-setter', 'process-setsourcemapsenabled', 'zlib-const'],
    'fs-promises-watch',
  ],
  'The test reads or replaces a private or undocumented part of Node, such as `_handle`.': [
    ...['dgram-sendto', 'http-nodelay', 'http-socket-encoding-error', 'net-after-close', 'net-connect-keepalive'],
    ...['net-connect-nodelay', 'net-listen-invalid-port', 'net-server-keepalive', 'net-server-nodelay'],
    ...['net-socket-connecting', 'net-socket-no-halfopen-enforcer', 'net-socket-write-after-close'],
    ...['net-timeout-no-handle', 'timers-timeout-to-interval', 'timers-unref'],
  ],
  'Warnings emitted by Node itself do not reach the simulated process.': ['http-timeout-client-warning'],
  "Node's own `zlib` was loaded before the test changed `buffer.kMaxLength`.": [
    'zlib-brotli-kmaxlength-rangeerror',
    'zlib-kmaxlength-rangeerror',
  ],
  'Unix sockets do not appear as files on the disk.': [
    'net-better-error-messages-listen-path',
    'net-pipe-connect-errors',
    'net-server-listen-path',
  ],
  '`watchFile` reports the device and block size of the disk for a missing file, instead of zeros.': ['fs-watchfile'],
  'The lists of active handles, requests and resources are empty. They are stubs for metrics libraries.': [
    ...['process-getactivehandles', 'process-getactiverequests', 'process-getactiveresources'],
    ...['process-getactiveresources-track-active-handles', 'process-getactiveresources-track-active-requests'],
    ...['process-getactiveresources-track-interval-lifetime', 'process-getactiveresources-track-multiple-timers'],
    'process-getactiveresources-track-timer-lifetime',
  ],
  "Node's executable is not on the disk.": ['fs-filehandle-use-after-close'],
  'Small writes are not coalesced, so the test sees different chunk boundaries.': ['http-1.0-keep-alive'],
  "HTTP reads sockets as streams, not through Node's handle: events differ, and exceptions also cause parse errors.": [
    'http-catch-uncaughtexception',
    'http-dump-req-when-res-ends',
  ],
  'Immediates, unread sockets and sockets awaiting `lookup` differ in whether they keep a process alive.': [
    ...['http-agent-timeout-option', 'http-client-timeout-option-with-agent', 'net-connect-paused-connection'],
    ...['process-beforeexit', 'timers-immediate-unref-simple'],
  ],
};

/** Node tests that are skipped, grouped by reason. */
export const SKIPPED: Readonly<Record<string, readonly string[]>> = {
  'The test busy-waits on the clock, but virtual time stands still while code runs.': ['timers-immediate-queue'],
  "The test modifies a parser in Node's pool, which all runs of a process share.": [
    'http-server-connection-list-when-close',
  ],
  'A loop writes to a socket until it is full, which takes more than a minute.': [
    'http-outgoing-message-capture-rejection',
  ],
};
