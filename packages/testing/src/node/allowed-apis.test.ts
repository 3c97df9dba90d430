import { execFileSync } from 'node:child_process';
import { join } from 'node:path';
import { temporaryDirectory } from '@polder/test-support/directories';
import { expect, it } from 'vitest';

/** The modules of which a simulated program can use nothing. */
const REFUSED_MODULES = `_http_agent _http_client _http_common _http_incoming _http_outgoing _http_server _tls_common
  _tls_wrap domain ffi inspector/promises repl sea test test/reporters trace_events vm wasi`;

const DNS = 'lookupService resolveAny resolveCaa resolveNaptr resolvePtr resolveSoa resolveTlsa';
const UTIL = 'debounce setTraceSigInt throttle';

/** The other APIs that are refused or absent on purpose. */
const REFUSED_APIS: Readonly<Record<string, string>> = {
  'node:child_process': 'ChildProcess exec execFile execFileSync execSync spawn spawnSync',
  'node:console': 'context',
  'node:crypto': `DiffieHellman DiffieHellmanGroup ECDH Sign createDiffieHellman createDiffieHellmanGroup decapsulate
    encapsulate generatePrime generatePrimeSync getDiffieHellman prng rng setEngine setFips`,
  'node:dns': DNS,
  'node:dns/promises': DNS,
  'node:fs': 'Utf8Stream mkdtempDisposableSync mkstemp mkstempSync openAsBlob openAsBlobSync symlink symlinkSync',
  'node:fs/promises': 'mkdtempDisposable mkstemp symlink',
  'node:http': 'CloseEvent MessageEvent WebSocket setGlobalProxyFromEnv setMaxIdleHTTPParsers',
  'node:http2': 'performServerHandshake',
  'node:inspector': 'DOMStorage Network NetworkResources Session close console open waitForDebugger',
  'node:module': `SourceMap enableCompileCache findPackageJSON findSourceMap flushCompileCache getCompileCacheDir
    getSourceMapsSupport register registerHooks runMain setSourceMapsSupport stripTypeScriptTypes
    syncBuiltinESMExports wrap wrapper`,
  'node:net': 'BoundSocket setDefaultAutoSelectFamily setDefaultAutoSelectFamilyAttemptTimeout',
  'node:os': 'setPriority',
  'node:perf_hooks': 'Performance PerformanceResourceTiming createSlidingWindowHistogram importHistogram',
  'node:process': `abort addUncaughtExceptionCaptureCallback binding dlopen execve finalization initgroups
    moduleLoadList openStdin reallyExit ref setUncaughtExceptionCaptureCallback setegid seteuid setgid setgroups setuid
    unref`,
  'node:sys': UTIL,
  'node:tls': `SecureContext convertALPNProtocols getCACertificates getCertificateCompressionAlgorithms getCiphers
    setDefaultCACertificates`,
  'node:tty': 'ReadStream WriteStream',
  'node:util': UTIL,
  'node:v8': `GCProfiler getCppHeapStatistics getHeapSnapshot isStringOneByteRepresentation promiseHooks queryObjects
    setFlagsFromString setHeapProfileNearHeapLimit setHeapSnapshotNearHeapLimit startCpuProfile startHeapProfile
    stopCoverage takeCoverage writeHeapSnapshot`,
  'node:worker_threads': `BroadcastChannel getEnvironmentData isMarkedAsUntransferable locks moveMessagePortToContext
    postMessageToThread setEnvironmentData`,
  'node:zlib': `ZipBuffer ZipEntry ZipFile createZipArchive createZipArchiveSync getMaxZipContentSize
    setMaxZipContentSize zipFiles`,
  Atomics: 'wait waitAsync',
  'crypto.subtle': 'decapsulateBits decapsulateKey encapsulateBits encapsulateKey getPublicKey',
  globalThis: 'BroadcastChannel',
  navigator: 'locks',
};

it('classifies every module, export and global of this Node, and refuses those of a later Node', () => {
  const fixture = join(import.meta.dirname, '../../test/node/allowed-apis.ts');
  const refusedModules = REFUSED_MODULES.split(/\s+/).map((name) => `node:${name}`);
  const args = ['--no-warnings', fixture, temporaryDirectory(), ...refusedModules];
  const { unusable, unguarded } = JSON.parse(execFileSync(process.execPath, args, { encoding: 'utf8' })) as {
    readonly unusable: readonly (readonly [string, string])[];
    readonly unguarded: readonly string[];
  };
  const unclassified = unusable.filter(([owner, key]) => !REFUSED_APIS[owner]?.split(/\s+/).includes(key));
  expect(unclassified, 'Simulate each API, allow it in allowed-apis.ts, or list it here as refused').toEqual([]);
  expect(unguarded, 'These objects do not refuse an unknown function. Add them to allowed-apis.ts').toEqual([]);
});
