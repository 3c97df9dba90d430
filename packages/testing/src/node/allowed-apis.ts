/**
 * The allowlist of Node's own APIs. Simulated processes share, copy or inherit from the real objects that are named
 * here, so any member that is not listed throws `NotSimulated`, including those of a later Node. A name is listed
 * because it is pure, or because the simulator overrides it. All other modules are built from their simulated exports.
 */
import { createStub } from './not-simulated.ts';
import { currentRealm } from './realm/realm.ts';

const ASSERT = `Assert AssertionError deepEqual deepStrictEqual doesNotMatch doesNotReject doesNotThrow equal fail ifError
  match notDeepEqual notDeepStrictEqual notEqual notStrictEqual ok partialDeepStrictEqual rejects strict strictEqual throws`;
const PATH = `_makeLong basename dirname extname format isAbsolute join matchesGlob normalize parse posix relative resolve
  toNamespacedPath win32`;
const WEB_STREAMS = `ByteLengthQueuingStrategy CompressionStream CountQueuingStrategy DecompressionStream
  ReadableByteStreamController ReadableStream ReadableStreamBYOBReader ReadableStreamBYOBRequest
  ReadableStreamDefaultController ReadableStreamDefaultReader TextDecoderStream TextEncoderStream TransformStream
  TransformStreamDefaultController WritableStream WritableStreamDefaultController WritableStreamDefaultWriter`;

/** The formats of `node:zlib`. Each has a class, a factory, and an asynchronous and a synchronous function. */
export const ZLIB_FORMATS = [
  ...['Deflate', 'DeflateRaw', 'Gunzip', 'Gzip', 'Inflate', 'InflateRaw', 'Unzip'],
  ...['BrotliCompress', 'BrotliDecompress', 'ZstdCompress', 'ZstdDecompress'],
].map((className) => ({ className, functionName: className.replace(/^./, (first) => first.toLowerCase()) }));

/** The allowed functions and objects of each module or global namespace. Primitive values are always allowed. */
const ALLOWED_MEMBERS: Readonly<Record<string, string>> = {
  'node:assert': ASSERT,
  'node:assert/strict': ASSERT,
  'node:async_hooks': `AsyncLocalStorage AsyncResource asyncWrapProviders createHook executionAsyncId
    executionAsyncResource triggerAsyncId`,
  'node:buffer': `Blob Buffer File INSPECT_MAX_BYTES atob btoa constants isAscii isLatin1 isUtf8 resolveObjectURL
    transcode`,
  'node:diagnostics_channel': `BoundedChannel Channel boundedChannel channel hasSubscribers subscribe tracingChannel
    unsubscribe`,
  'node:events': `EventEmitter EventEmitterAsyncResource addAbortListener captureRejections defaultMaxListeners
    getEventListeners getMaxListeners init listenerCount on once setMaxListeners`,
  'node:path/posix': PATH,
  'node:path/win32': PATH,
  'node:punycode': 'decode encode toASCII toUnicode ucs2',
  'node:querystring': 'decode encode escape parse stringify unescape unescapeBuffer',
  'node:readline':
    'Interface clearLine clearScreenDown createInterface cursorTo emitKeypressEvents moveCursor promises',
  'node:readline/promises': 'Interface Readline createInterface',
  'node:stream': `Duplex PassThrough Readable Stream Transform Writable _isArrayBufferView _isUint8Array
    _uint8ArrayToBuffer addAbortSignal compose destroy duplexPair finished getDefaultHighWaterMark isDestroyed
    isDisturbed isErrored isReadable isWritable pipeline promises setDefaultHighWaterMark`,
  'node:stream/consumers': 'arrayBuffer blob buffer bytes json text',
  'node:stream/promises': 'finished pipeline',
  'node:stream/web': `${WEB_STREAMS} ReadableStreamTee`,
  'node:string_decoder': 'StringDecoder',
  'node:url': `URL URLPattern URLSearchParams Url domainToASCII domainToUnicode fileURLToPath fileURLToPathBuffer format
    parse pathToFileURL resolve resolveObject urlToHttpOptions`,
  'node:util': `MIMEParams MIMEType TextDecoder TextEncoder _errnoException _exceptionWithHostPort _extend aborted
    callbackify convertProcessSignalToExitCode debug debuglog deprecate diff format formatWithOptions getCallSites
    getSystemErrorMap getSystemErrorMessage getSystemErrorName inherits inspect isArray isDeepStrictEqual
    isPartialDeepStrictEqual markPromiseAsHandled parseArgs parseEnv promisify stripVTControlCharacters styleText
    toUSVString transferableAbortController transferableAbortSignal types`,
  'node:util/types': `isAnyArrayBuffer isArgumentsObject isArrayBuffer isArrayBufferView isAsyncFunction isBigInt64Array
    isBigIntObject isBigUint64Array isBooleanObject isBoxedPrimitive isCryptoKey isDataView isDate isExternal
    isFloat16Array isFloat32Array isFloat64Array isGeneratorFunction isGeneratorObject isInt16Array isInt32Array
    isInt8Array isKeyObject isMap isMapIterator isModuleNamespaceObject isNativeError isNumberObject isPromise isProxy
    isRegExp isSet isSetIterator isSharedArrayBuffer isStringObject isSymbolObject isTypedArray isUint16Array
    isUint32Array isUint8Array isUint8ClampedArray isWeakMap isWeakSet`,
  'node:zlib': `codes constants crc32 crc32c ${ZLIB_FORMATS.map(
    ({ className, functionName }) => `${className} create${className} ${functionName} ${functionName}Sync`,
  ).join(' ')}`,
  Atomics: 'add and compareExchange exchange isLockFree load notify or pause store sub wait waitAsync xor',
  Intl: `Collator DateTimeFormat DisplayNames DurationFormat ListFormat Locale NumberFormat PluralRules
    RelativeTimeFormat Segmenter getCanonicalLocales supportedValuesOf`,
  Temporal: 'Duration Instant Now PlainDate PlainDateTime PlainMonthDay PlainTime PlainYearMonth ZonedDateTime',
  'Temporal.Now': 'instant plainDateISO plainDateTimeISO plainTimeISO timeZoneId zonedDateTimeISO',
  WebAssembly: `CompileError Exception Global Instance JSTag LinkError Memory Module RuntimeError SuspendError Suspending
    Table Tag compile compileStreaming instantiate instantiateStreaming promising validate`,
};

/** The real globals that programs may use, besides those that each process replaces. */
const ALLOWED_GLOBALS = `AggregateError Array ArrayBuffer AsyncDisposableStack BigInt BigInt64Array BigUint64Array Boolean
  DataView DisposableStack Error EvalError FinalizationRegistry Float16Array Float32Array Float64Array Int16Array
  Int32Array Int8Array Iterator JSON Map Number Object Promise Proxy RangeError ReferenceError RegExp Set
  SharedArrayBuffer String SuppressedError Symbol SyntaxError TypeError URIError Uint16Array Uint32Array Uint8Array
  Uint8ClampedArray WeakMap WeakRef WeakSet decodeURI decodeURIComponent encodeURI encodeURIComponent escape eval
  isFinite isNaN parseFloat parseInt unescape
  AbortController Blob Buffer CloseEvent Crypto CryptoKey CustomEvent DOMException ErrorEvent Event EventTarget File
  FormData Headers MessageEvent Navigator Performance PerformanceResourceTiming QuotaExceededError Request Response
  Storage SubtleCrypto TextDecoder TextEncoder URL URLPattern URLSearchParams atob btoa gc queueMicrotask structuredClone
  ${WEB_STREAMS}`;

/** Loading this module prints a deprecation warning, so it is guarded only once a program loads it. */
const DEPRECATED_MODULE = 'node:punycode';

/** Guards the real globals and modules. Must be called once, before any of them is watched for changes. */
export function refuseUnlistedApis(simulatedGlobals: readonly string[]): void {
  const allowed = new Set([...ALLOWED_GLOBALS.split(/\s+/), ...simulatedGlobals]);
  for (const name of findNodeGlobals()) if (!allowed.has(name)) refuseInRealms(globalThis, name, name);
  for (const name of Object.keys(ALLOWED_MEMBERS)) if (name !== DEPRECATED_MODULE) refuseUnlistedMembers(name);
}

/** Must be called before a real module is first watched for changes. */
export function refuseUnlistedExports(moduleName: string): void {
  if (moduleName === DEPRECATED_MODULE) refuseUnlistedMembers(moduleName);
}

function refuseUnlistedMembers(ownerName: string): void {
  const owner: object | undefined = ownerName.startsWith('node:')
    ? process.getBuiltinModule(ownerName)
    : ownerName.split('.').reduce((parent, key) => Object(parent)[key], globalThis);
  if (owner === undefined) return;
  const allowed = new Set(['prototype', ...(ALLOWED_MEMBERS[ownerName]?.split(/\s+/) ?? [])]);
  for (const key of Object.getOwnPropertyNames(owner))
    if (!allowed.has(key)) refuseInRealms(owner, key, `${ownerName}.${key}`);
}

/**
 * Returns the globals that may be Node's, which are all but those that the test has assigned. An assignment creates an
 * enumerable, writable property after those of Node's bootstrap. Test runners prefix their own globals with `_`.
 */
function findNodeGlobals(): string[] {
  const names = Object.getOwnPropertyNames(globalThis);
  const bootstrapEnd = names.indexOf('Navigator');
  return names.filter((name, index) => {
    const { enumerable, writable } = Object.getOwnPropertyDescriptor(globalThis, name) ?? {};
    return !name.startsWith('_') && (index < bootstrapEnd || !enumerable || !writable);
  });
}

/** Permanently makes a property yield a stub while a simulated process runs, and its real value otherwise. */
function refuseInRealms(owner: object, key: string, apiName: string): void {
  const original = Object.getOwnPropertyDescriptor(owner, key) as PropertyDescriptor;
  if ('value' in original && Object(original.value) !== original.value) return;
  let stub: unknown;
  const guard: PropertyDescriptor = {
    get(): unknown {
      const value: unknown = original.get?.call(owner) ?? original.value;
      // Node's lazy getters replace themselves with their value.
      if (Object.getOwnPropertyDescriptor(owner, key)?.get !== guard.get) Reflect.defineProperty(owner, key, guard);
      if (currentRealm() === null || Object(value) !== value) return value;
      stub ??= createStub(apiName, value);
      return stub;
    },
    set(this: object, value: unknown): void {
      if (original.set !== undefined) original.set.call(this, value);
      else Object.defineProperty(this, key, { value, configurable: true, writable: true });
    },
  };
  Reflect.defineProperty(owner, key, guard);
}
