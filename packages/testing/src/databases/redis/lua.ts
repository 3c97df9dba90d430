/**
 * Lua 5.1 (the version that Redis embeds), compiled to WebAssembly. All servers and simulation runs in a process share
 * one interpreter, so each script is compiled once. Scripts cannot change their environment, so one run cannot affect
 * another.
 */
import { importEngine } from '../engine-packages.ts';
import { throwNotSimulated } from './command.ts';

/** Placeholders for `cjson.null` and for a Lua function. */
export const JSON_NULL = Symbol('null');
const FUNCTION_PLACEHOLDER = Symbol('function');

export type Table = Map<LuaValue, LuaValue>;
export type LuaValue = null | boolean | number | string | Table | typeof JSON_NULL | typeof FUNCTION_PLACEHOLDER;

/**
 * The host functions available to scripts, keyed by name, such as `cjson.encode`. A returned array becomes multiple Lua
 * results.
 */
export type HostFunctions = Readonly<Record<string, (...args: LuaValue[]) => LuaValue | LuaValue[]>>;

/**
 * Thrown by a host function to raise a Lua error. Any other exception aborts the script and cannot be caught in Lua.
 */
export class LuaError extends Error {
  readonly value: LuaValue;

  constructor(value: LuaValue) {
    super('A script has failed.');
    this.value = value;
  }
}

export function toLuaTable(items: readonly LuaValue[]): Table {
  return new Map(items.map((item, index) => [index + 1, item]));
}

/**
 * The instruction limit per script. Virtual time does not advance while a script runs, so without a limit an infinite
 * loop would hang the simulator.
 */
const MAX_INSTRUCTIONS = 100_000_000;
const MAX_TABLE_DEPTH = 100;

/**
 * Lua code that sets up the sandbox. Its arguments are `importHost`, which looks up a host function by name, and
 * `cjson.null`. It returns the functions `compile` and `run`.
 */
const PRELUDE = `
local importHost, null = ...
local getinfo, sethook, format = debug.getinfo, debug.sethook, string.format

local isReadonly = {}
local function readonly(content, onMissing)
  local proxy = setmetatable({}, {
    __index = setmetatable(content, { __index = onMissing }),
    __newindex = function() error('Attempt to modify a readonly table', 2) end,
    __metatable = false,
  })
  isReadonly[proxy] = true
  return proxy
end
local function library(name, content)
  return readonly(content, function(cache, field)
    cache[field] = importHost(name .. '.' .. tostring(field))
    return cache[field]
  end)
end

-- A C long has 32 bits in WebAssembly, so %d would truncate a millisecond timestamp.
function string.format(pattern, ...)
  local args, index = { ... }, 0
  pattern = string.gsub(pattern, '%%([-+ #%d.]*)(.)', function(flags, kind)
    if kind == '%' then return end
    index = index + 1
    local number = tonumber(args[index])
    if not number or math.abs(number) < 2^31 or not kind:find('[diuoxX]') then return end
    if kind:find('[oxX]') or flags:find('.', 1, true) then
      if number > 0 and number < 2^32 and kind:find('[uoxX]') then return end
      importHost('string.format with %' .. flags .. kind .. ' and a number beyond 32 bits')()
    end
    args[index] = math.modf(number)
    return '%' .. flags .. '.0f'
  end)
  return format(pattern, unpack(args, 1, select('#', ...)))
end
getmetatable('').__metatable = false
math.random, math.randomseed = importHost('math.random'), importHost('math.randomseed')

local function unwrapError(ok, first, ...)
  if not ok and type(first) == 'table' and type(first.err) == 'string' then return false, first.err end
  return ok, first, ...
end

local function guardReadonly(mutate)
  return function(target, ...)
    if isReadonly[target] then error('Attempt to modify a readonly table', 2) end
    return mutate(target, ...)
  end
end
table.insert = guardReadonly(table.insert)

local globals = {
  _VERSION = _VERSION, assert = assert, error = error, getmetatable = getmetatable, ipairs = ipairs, next = next,
  pairs = pairs, rawequal = rawequal, rawget = rawget, select = select, setmetatable = setmetatable,
  tonumber = tonumber, tostring = tostring, type = type, unpack = unpack, xpcall = xpcall,
  pcall = function(...) return unwrapError(pcall(...)) end,
  rawset = guardReadonly(rawset),
  string = readonly(string), table = readonly(table), math = readonly(math),
  redis = library('redis', {
    LOG_DEBUG = 0, LOG_VERBOSE = 1, LOG_NOTICE = 2, LOG_WARNING = 3,
    log = function() end, replicate_commands = function() return true end,
  }),
  cjson = library('cjson', { null = null }),
}
for name in ('bit cmsgpack coroutine struct'):gmatch('%S+') do globals[name] = library(name, {}) end
for name in ('collectgarbage gcinfo load loadstring'):gmatch('%S+') do globals[name] = importHost(name) end
globals._G = readonly(globals, function(_, name)
  error("Script attempted to access nonexistent global variable '" .. tostring(name) .. "'", 2)
end)

local scripts = {}
local function compile(sha, source)
  if scripts[sha] then return end
  if source:byte() == 27 then return 'user_script:1: unexpected symbol' end
  local script, problem = loadstring(source, '@user_script')
  scripts[sha] = script and setfenv(script, globals._G)
  return problem
end

local function addLineNumber(problem)
  local level, frame = 2, getinfo(2, 'Sl')
  while frame and frame.source ~= '@user_script' do
    level = level + 1
    frame = getinfo(level, 'Sl')
  end
  local message = type(problem) == 'table' and tostring(problem.err) or 'ERR ' .. tostring(problem)
  return { message, frame and frame.currentline or 1 }
end

local function onInstructionLimit()
  -- From now on each line of the script fails, so that it cannot catch the error and go on.
  sethook(function()
    if getinfo(2, 'S').source == '@user_script' then
      importHost('A run of more than ${MAX_INSTRUCTIONS} instructions')()
    end
  end, '', 1)
end

local function run(sha, keys, values)
  globals.KEYS, globals.ARGV = keys, values
  sethook(onInstructionLimit, '', ${MAX_INSTRUCTIONS})
  local ok, result = xpcall(scripts[sha], addLineNumber)
  sethook()
  return ok, result
end

return compile, run
`;

type CFunction =
  | `_lua_${'checkstack' | 'createtable' | 'error' | 'gettop' | 'next' | 'pcall' | 'rawset' | 'settop' | 'type'}`
  | `_lua_push${'boolean' | 'cclosure' | 'lightuserdata' | 'lstring' | 'nil' | 'number' | 'value'}`
  | `_lua_to${'boolean' | 'lstring' | 'number'}`
  | `_luaL_${'loadbuffer' | 'newstate' | 'openlibs' | 'where'}`
  | '_malloc'
  | '_free';

/**
 * Lua's C API. This file calls it directly, because the wrappers in `wasmoon-lua5.1` decode strings as UTF-8, and Redis
 * needs raw bytes.
 */
interface LuaCApi extends Readonly<Record<CFunction, (...args: number[]) => number>> {
  readonly HEAPU32: Uint32Array;
  addFunction(callback: (state: number) => number, signature: string): number;
}

const TYPES = ['nil', 'boolean', 'pointer', 'number', 'string', 'table'] as const;
/** Stack indexes of the two functions that the prelude returns. They stay at the bottom of Lua's stack. */
const [COMPILE_INDEX, RUN_INDEX] = [1, 2];
/**
 * The pseudo-index of the first upvalue. In a closure from `importHost`, that upvalue is the host function's name.
 */
const FIRST_UPVALUE_INDEX = -10_003;

export class Lua {
  readonly #cApi: LuaCApi;
  readonly #state: number;
  /** The address of the out-parameter in which Lua returns a string's length. */
  readonly #lengthPointer: number;
  #hostFunctions: HostFunctions = {};
  /** The exception that has ended the current script. */
  #abortCause: { readonly error: unknown } | null = null;

  constructor(c: LuaCApi) {
    this.#cApi = c;
    this.#state = c._luaL_newstate();
    this.#lengthPointer = c._malloc(4);
    c._luaL_openlibs(this.#state);
    this.#withBytes(`${PRELUDE}=redis\0`, (pointer) =>
      c._luaL_loadbuffer(this.#state, pointer, PRELUDE.length, pointer + PRELUDE.length),
    );
    const onCallPointer = c.addFunction(() => this.#onHostCall(), 'ii');
    const importHostPointer = c.addFunction((state) => {
      c._lua_pushcclosure(state, onCallPointer, 1);
      return 1;
    }, 'ii');
    c._lua_pushcclosure(this.#state, importHostPointer, 0);
    this.#push(JSON_NULL);
    if (c._lua_pcall(this.#state, 2, 2, 0) !== 0) throw new Error(`Lua did not start: ${this.#read(1) as string}`);
  }

  /** Compiles a script. Returns its syntax error, or null. */
  compile(sha: string, source: string): string | null {
    return (this.#call(COMPILE_INDEX, [sha, source])[0] ?? null) as string | null;
  }

  /** Runs a previously compiled script. */
  run(
    sha: string,
    keys: readonly string[],
    argv: readonly string[],
    functions: HostFunctions,
  ): { readonly value: LuaValue } | { readonly error: string; readonly line: number } {
    [this.#hostFunctions, this.#abortCause] = [functions, null];
    const [succeeded, value = null] = this.#call(RUN_INDEX, [sha, toLuaTable(keys), toLuaTable(argv)]);
    this.#hostFunctions = {};
    this.#throwIfAborted();
    if (succeeded === true) return { value };
    // Lua does not call the error handler when it runs out of memory.
    if (!(value instanceof Map)) return { error: `ERR ${value as string}`, line: 1 };
    return { error: value.get(1) as string, line: value.get(2) as number };
  }

  #throwIfAborted(): void {
    if (this.#abortCause !== null) throw this.#abortCause.error;
  }

  #call(functionIndex: number, args: readonly LuaValue[]): LuaValue[] {
    const c = this.#cApi;
    c._lua_pushvalue(this.#state, functionIndex);
    for (const arg of args) this.#push(arg);
    try {
      const hasFailed = c._lua_pcall(this.#state, args.length, -1, 0) !== 0;
      return hasFailed ? [false, this.#read(RUN_INDEX + 1)] : this.#readStackFrom(RUN_INDEX + 1);
    } finally {
      c._lua_settop(this.#state, RUN_INDEX);
    }
  }

  /** Runs a host function on behalf of a script, and returns the number of results. */
  #onHostCall(): number {
    const [c, state] = [this.#cApi, this.#state];
    try {
      this.#throwIfAborted();
      const name = this.#read(FIRST_UPVALUE_INDEX) as string;
      const callback =
        this.#hostFunctions[name] ?? throwNotSimulated(`${/ /.test(name) ? name : `\`${name}\``} in a Redis script`);
      const results = ([] as LuaValue[]).concat(callback(...this.#readStackFrom(1)));
      for (const result of results) this.#push(result);
      return results.length;
    } catch (error) {
      if (!(error instanceof LuaError)) this.#abortCause = { error };
      const value = error instanceof LuaError ? error.value : 'not simulated';
      c._luaL_where(state, 1);
      this.#push(typeof value === 'string' ? `${this.#read(-1) as string}${value}` : value);
      return c._lua_error(state);
    }
  }

  #withBytes(text: string, use: (pointer: number) => void): void {
    const pointer = this.#cApi._malloc(text.length + 1);
    const heap = new Uint8Array(this.#cApi.HEAPU32.buffer);
    for (let i = 0; i < text.length; i++) heap[pointer + i] = text.charCodeAt(i);
    use(pointer);
    this.#cApi._free(pointer);
  }

  #push(value: LuaValue): void {
    const [c, state] = [this.#cApi, this.#state];
    c._lua_checkstack(state, 3);
    if (typeof value === 'string')
      this.#withBytes(value, (pointer) => c._lua_pushlstring(state, pointer, value.length));
    else if (typeof value === 'number') c._lua_pushnumber(state, value);
    else if (typeof value === 'boolean') c._lua_pushboolean(state, Number(value));
    else if (value === JSON_NULL) c._lua_pushlightuserdata(state, 0);
    else if (value instanceof Map) {
      c._lua_createtable(state, 0, 0);
      for (const [key, item] of value) {
        // Skip nil and NaN keys. Lua would raise an error for them, and the error would unwind through JavaScript
        // frames.
        if (key === null || Number.isNaN(key)) continue;
        this.#push(key);
        this.#push(item);
        c._lua_rawset(state, -3);
      }
    } else c._lua_pushnil(state);
  }

  #readStackFrom(firstIndex: number): LuaValue[] {
    return Array.from({ length: this.#cApi._lua_gettop(this.#state) - firstIndex + 1 }, (_, i) =>
      this.#read(firstIndex + i),
    );
  }

  #read(stackIndex: number, depth = 0): LuaValue {
    const [c, state] = [this.#cApi, this.#state];
    switch (TYPES[c._lua_type(state, stackIndex)]) {
      case 'nil':
        return null;
      case 'boolean':
        return c._lua_toboolean(state, stackIndex) !== 0;
      case 'pointer':
        return JSON_NULL;
      case 'number':
        return c._lua_tonumber(state, stackIndex);
      case 'string': {
        const pointer = c._lua_tolstring(state, stackIndex, this.#lengthPointer);
        return Buffer.from(c.HEAPU32.buffer, pointer, c.HEAPU32[this.#lengthPointer >> 2]).toString('latin1');
      }
      case 'table':
        return this.#readTable(stackIndex, depth);
      default:
        return FUNCTION_PLACEHOLDER;
    }
  }

  #readTable(stackIndex: number, depth: number): Table {
    const [c, state] = [this.#cApi, this.#state];
    if (depth > MAX_TABLE_DEPTH)
      throwNotSimulated(`A table with more than ${MAX_TABLE_DEPTH} levels in a Redis script`);
    const table: Table = new Map();
    const keyIndex = c._lua_gettop(state) + 1;
    this.#push(null);
    while (c._lua_next(state, stackIndex) !== 0) {
      table.set(this.#read(keyIndex, depth + 1), this.#read(keyIndex + 1, depth + 1));
      c._lua_settop(state, keyIndex);
    }
    return table;
  }
}

const PACKAGE = { name: 'wasmoon-lua5.1', feature: 'The simulated Redis', versions: ['1'] };
let luaPromise: Promise<Lua> | undefined;

export function loadLua(): Promise<Lua> {
  luaPromise ??= createInterpreter();
  return luaPromise;
}

async function createInterpreter(): Promise<Lua> {
  const { LuaApi } = await importEngine<{ LuaApi: { initialize(): Promise<{ module: LuaCApi }> } }>(PACKAGE);
  const existingGlobals = new Set(Object.getOwnPropertyNames(globalThis));
  const { module } = await LuaApi.initialize();
  // Remove the hundred or so global getters that the package adds. They have names such as `buffer`, and only print
  // warnings.
  for (const [name, descriptor] of Object.entries(Object.getOwnPropertyDescriptors(globalThis))) {
    if (!existingGlobals.has(name) && 'get' in descriptor && !descriptor.enumerable)
      Reflect.deleteProperty(globalThis, name);
  }
  return new Lua(module);
}
