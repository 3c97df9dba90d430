/** `EVAL` and related commands: the scripts' `redis` library, and the conversion between replies and Lua values. */
import { createHash } from 'node:crypto';
import { type Commands, failArity, parseInteger, throwNotSimulated } from './command.ts';
import { type HostFunctions, LuaError, type LuaValue, toLuaTable } from './lua.ts';
import { LIBRARIES } from './lua-libraries.ts';
import { fail, formatNumber, OK, type Reply, ReplyError, statusReply, toResp2 } from './resp.ts';
import type { SessionCall } from './session.ts';

export const SCRIPT_COMMANDS: Commands<SessionCall> = {
  eval: [-3, (call, source, ...args) => evaluate(call, splitKeysAndArguments(args), loadScript(call, source))],
  evalsha: [-3, (call, sha, ...args) => evaluate(call, splitKeysAndArguments(args), sha.toLowerCase())],
  script: [
    -2,
    (call, subcommand, ...args) => {
      const action = subcommand.toLowerCase();
      if (action === 'load') return args.length === 1 ? loadScript(call, args[0] as string) : failArity('script|load');
      if (action === 'exists') return args.map((sha) => Number(call.scriptShas.has(sha.toLowerCase())));
      if (action !== 'flush') throwNotSimulated(`The Redis command SCRIPT ${subcommand.toUpperCase().slice(0, 40)}`);
      call.scriptShas.clear();
      return OK;
    },
  ],
};

function sha1Hex(text: string): string {
  return createHash('sha1').update(text, 'latin1').digest('hex');
}

function loadScript({ scriptShas, lua }: SessionCall, source: string): string {
  if (source.startsWith('#!')) throwNotSimulated('A Redis script that begins with `#!`');
  const sha = sha1Hex(source);
  const error = lua.compile(sha, source);
  if (error !== null) fail(`Error compiling script (new function): ${error}`);
  scriptShas.add(sha);
  return sha;
}

function splitKeysAndArguments([count, ...args]: readonly string[]): [keys: string[], values: string[]] {
  const keyCount = parseInteger(count);
  if (keyCount > args.length) fail("Number of keys can't be greater than number of args");
  if (keyCount < 0) fail("Number of keys can't be negative");
  return [args.slice(0, keyCount), args.slice(keyCount)];
}

function evaluate(call: SessionCall, [keys, argv]: [string[], string[]], sha: string): Reply {
  const { session, scriptShas, lua } = call;
  if (!scriptShas.has(sha)) fail('No matching script. Please use EVAL.', 'NOSCRIPT');
  const { databaseIndex } = session;
  const outcome = lua.run(sha, keys, argv, { ...LIBRARIES, ...createRedisLibrary(call) });
  // `SELECT` in a script lasts only for the script.
  session.databaseIndex = databaseIndex;
  if ('value' in outcome) return toReply(outcome.value);
  return { type: 'error', text: `${outcome.error} script: ${sha}, on @user_script:${outcome.line}.` };
}

function createRedisLibrary({ executeNested, randomInt }: SessionCall): HostFunctions {
  const protectedCall = (...args: LuaValue[]): LuaValue => {
    try {
      if (args.length === 0) fail('Please specify at least one argument for this redis lib call');
      return toLuaValue(executeNested(args.map(toCommandArgument), true));
    } catch (error) {
      if (error instanceof ReplyError) return new Map([['err', error.message]]);
      throw error;
    }
  };
  return {
    'redis.pcall': protectedCall,
    'redis.call': (...args) => {
      const result = protectedCall(...args);
      if (result instanceof Map && result.has('err')) throw new LuaError(result);
      return result;
    },
    'redis.sha1hex': (text) => sha1Hex(typeof text === 'number' ? formatNumber(text, 14) : (text as string)),
    'redis.status_reply': (text) => new Map([['ok', text]]),
    'redis.error_reply': (text) => {
      const message = (text as string).replace(/^-/, '');
      return new Map([['err', message.includes(' ') ? message : `ERR ${message}`]]);
    },
    'redis.setresp': (version) => (version === 2 ? null : throwNotSimulated('`redis.setresp(3)`')),
    'math.random': (first, second) => {
      const [low, high] = second === undefined ? [1, Number(first)] : [Number(first), Number(second)];
      if (high < low) throw new LuaError("bad argument to 'random' (interval is empty)");
      const fraction = randomInt(2 ** 31) / 2 ** 31;
      return first === undefined ? fraction : low + Math.floor(fraction * (high - low + 1));
    },
  };
}

function toCommandArgument(value: LuaValue): string {
  if (typeof value === 'number') return formatNumber(value, 17);
  return typeof value === 'string' ? value : fail('Lua redis lib command arguments must be strings or integers');
}

function toLuaValue(input: Reply): LuaValue {
  const reply = toResp2(input);
  if (reply === null) return false;
  if (typeof reply !== 'object') return typeof reply === 'string' ? reply : Number(reply);
  if (Array.isArray(reply)) return toLuaTable(reply.map(toLuaValue));
  return 'text' in reply ? new Map([[reply.type === 'error' ? 'err' : 'ok', reply.text]]) : false;
}

function toReply(value: LuaValue): Reply {
  if (typeof value === 'string') return value;
  if (typeof value === 'number') return Math.abs(value) < 2 ** 63 ? BigInt(Math.trunc(value)) : -(2n ** 63n);
  if (!(value instanceof Map)) return value === true ? 1 : null;
  const [error, ok] = [value.get('err'), value.get('ok')];
  if (typeof error === 'string') return { type: 'error', text: error };
  if (typeof ok === 'string') return statusReply(ok);
  const typedField = ['double', 'map', 'set', 'big_number', 'verbatim_string'].find((field) => value.has(field));
  if (typedField !== undefined)
    throwNotSimulated(`A Redis script that returns a table with the field \`${typedField}\``);
  const items: Reply[] = [];
  while (value.has(items.length + 1)) items.push(toReply(value.get(items.length + 1) as LuaValue));
  return items;
}
