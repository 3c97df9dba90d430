/** Checks that the simulated Redis gives the same replies as Debian's Redis, including types and error messages. */
import { readFileSync } from 'node:fs';
import * as fc from 'fast-check';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import {
  hasRealRedis,
  startRealRedis,
  startSimulatedRedis,
  type TestConnection,
  type TestServer,
} from '../../../test/databases/redis/real.ts';
import { type Change, COMMANDS } from './server.ts';

/** Key name prefixes by data type, in this order: strings, hashes, lists, sets, sorted sets and streams. */
const KEY_PREFIXES = ['s', 'h', 'l', 't', 'z', 'x'];

/**
 * The values of each placeholder in the command templates below. Each data type has its own keys; `k` is shared by all.
 */
const PLACEHOLDER_VALUES: Readonly<Record<string, readonly string[]>> = Object.fromEntries(
  Object.entries({
    $any: 's1 s2 h1 l1 l2 t1 z1 x1 k',
    ...Object.fromEntries(KEY_PREFIXES.map((kind) => [`$${kind}`, `${`${kind}1 `.repeat(6)}${kind}2 ${kind}2 k`])),
    $word: 'a b c d 1 2 -7 1.5 \xff\0 9223372036854775807',
    $name: 'a b c d 1 2',
    $int: '0 1 1 2 3 -1 -1 -2 -3 100 -100 x',
    $count: '0 1 2 3 5 -1',
    $float: '0 1 1 2 2 3 -1 0.5 2.25 1e3 inf -inf x',
    $score: '0 1 (1 2 (2 3 -inf -inf +inf +inf 0.1 x',
    $lex: '- - + + [a (a [c (c [2 x',
    $glob: '* ?1 [a-c] [^s]* \\a h*',
    // A timestamp in the past, and several in the year 2100.
    $at: '1 4102444800 4102444801 4102444802 0 x',
    $atMs: '1 4102444800000 4102444801499 4102444801500 -1',
    $id: '0 1 1-1 2 2-1 3 3-1 4 5-5 6 7 x',
    $newId: '0-0 1 1-1 2-* 2-1 3 3-* 4 5-5 6-* 7-* 7-* x',
    $limit: '- - + + 1 (1-1 2 (3 5-5 x',
    $end: 'LEFT RIGHT left right x',
    $if: 'NX XX GT LT',
  }).map(([name, words]) => [name, words.split(' ')]),
);

/** Templates for random commands. Parts in brackets are optional. */
const COMMAND_TEMPLATES = {
  strings: `GET $s|MGET $any $s|SET $s $word [$if] [GET] [KEEPTTL]|SET $any $word [NX] PXAT $atMs|SET $s $word EXAT $at
    SETNX $s $word|GETSET $s $word|GETDEL $s|GETEX $s [PERSIST] [EXAT $at]|MSET $s $word [$s] [$word]|MSETNX $s $word $s $word
    INCR $s|DECR $s|INCRBY $s $word|DECRBY $s $int|INCRBYFLOAT f $float|APPEND $s $word|STRLEN $s|GETRANGE $s $int $int`,
  keys: `DEL $any [$any]|UNLINK $any|EXISTS $any $any|TYPE $any|KEYS $glob|RENAME $any $any|RENAMENX $any $any|PERSIST $any
    EXPIREAT $any $at [$if] [$if]|PEXPIREAT $any $atMs|EXPIRETIME $any|PEXPIRETIME $any|EXPIRE $any -1|PEXPIRE $any 0 [$if]`,
  hashes: `HSET $h $name $word [$name $word]|HMSET $h $name $word [a]|HSETNX $h $name $word|HGET $h $name|HMGET $h $name $name
    HGETALL $h|HKEYS $h|HVALS $h|HLEN $h|HEXISTS $h $name|HSTRLEN $h $name|HDEL $h $name [$name]|HINCRBY $h $name $word
    HINCRBYFLOAT $h f $float|HSCAN $h 0 [MATCH $glob]`,
  lists: `LPUSH $l $name [$name $name]|RPUSH $l $name [$name $name]|LPUSHX $l $name|RPUSHX $l $name|LPOP $l [$count]|RPOP $l [$count]
    LMOVE $l $l $end $end|RPOPLPUSH $l $l|LLEN $l|LINDEX $l $int|LRANGE $l $int $int|LRANGE $l 0 -1|LTRIM $l $int $int
    LSET $l $int $name|LINSERT $l BEFORE $name $name|LINSERT $l after $name $name|LREM $l $int $name
    LPOS $l $name [RANK $int] [COUNT $count] [MAXLEN $count]`,
  sets: `SADD $t $name [$name $name]|SREM $t $name [$name]|SCARD $t|SMEMBERS $t|SISMEMBER $t $name|SMISMEMBER $t $name $name
    SMOVE $t $t $name|SUNION $t $t|SINTER $t $t|SDIFF $t $t|SUNIONSTORE $t $t $t|SINTERSTORE $t $t $t|SDIFFSTORE $t $t [$t]`,
  'sorted sets': `ZADD $z $float $name [$float $name]|ZADD $z [$if] [$if] [CH] [INCR] $float $name|ZINCRBY $z $float $name
    ZREM $z $name [$name]|ZCARD $z|ZSCORE $z $name|ZMSCORE $z $name $name|ZRANK $z $name|ZREVRANK $z $name|ZCOUNT $z $score $score
    ZRANGE $z $int $int [REV] [WITHSCORES]|ZRANGE $z $score $score BYSCORE [REV] [LIMIT $count $count] [WITHSCORES]
    ZREVRANGE $z $int $int [WITHSCORES]|ZRANGEBYSCORE $z $score $score [WITHSCORES] [LIMIT $count $count]
    ZREVRANGEBYSCORE $z $score $score [LIMIT $count $count]|ZREMRANGEBYRANK $z $int $int|ZREMRANGEBYSCORE $z $score $score
    ZPOPMIN $z [$count]|ZPOPMAX $z [$count]|ZSCAN $z 0 [MATCH $glob]|ZADD lex 0 $name 0 $name|ZLEXCOUNT lex $lex $lex
    ZRANGEBYLEX lex $lex $lex [LIMIT $count $count]|ZREVRANGEBYLEX lex $lex $lex|ZRANGE lex $lex $lex BYLEX [REV] [WITHSCORES]
    ZREMRANGEBYLEX lex $lex $lex`,
  streams: `XADD $x [NOMKSTREAM] [MAXLEN $count] $newId $name $word|XADD $x [MINID $id] $newId a b [c]|XLEN $x|XDEL $x $id [$id]
    XRANGE $x $limit $limit [COUNT $count]|XREVRANGE $x $limit $limit [COUNT $count]|XTRIM $x MAXLEN [=] $count|XTRIM $x MINID $id
    XREAD [COUNT $count] STREAMS $x $id|XREAD STREAMS x1 x2 $id [$id]`,
};

const RUNS = Number(process.env['POLDER_REDIS_RUNS'] ?? 20);
const TRANSACTION_TEMPLATES = 'MULTI|EXEC|EXEC|EXEC|DISCARD|WATCH $any|UNWATCH|GET';
const PCALL_SCRIPT = 'return redis.pcall(unpack(ARGV))';

function arbitraryCommand(templates: string): fc.Arbitrary<string[]> {
  const arbitraryWords = (text: string): fc.Arbitrary<string[]> =>
    fc.tuple(...text.split(' ').map((word) => fc.constantFrom(...(PLACEHOLDER_VALUES[word] ?? [word]))));
  const arbitraryPart = (part: string): fc.Arbitrary<string[]> =>
    part.startsWith('[')
      ? fc.oneof(fc.constant<string[]>([]), arbitraryWords(part.slice(1, -1)))
      : arbitraryWords(part);
  const alternatives = templates
    .split(/\||\n +/)
    .map((template) => fc.tuple(...(template.match(/\[.*?\]|\S+/g) ?? []).map(arbitraryPart)));
  return fc.oneof(...alternatives).map((parts) => parts.flat());
}

/** Sorts replies that Redis returns in hash-table order. */
function normalizeOrder(words: readonly string[], reply: unknown): unknown {
  const isUnordered = words.some((word) => /^(?:KEYS|SMEMBERS|SUNION|SINTER|SDIFF)$/.test(word));
  return isUnordered && Array.isArray(reply) ? (reply as string[]).toSorted() : reply;
}

async function sendAll(connection: TestConnection, commands: readonly (readonly string[])[]): Promise<unknown[]> {
  connection.send(...commands);
  const replies: unknown[] = [];
  for (const words of commands) replies.push([words.join(' '), normalizeOrder(words, await connection.readReply())]);
  return replies;
}

/**
 * Fixed test cases. A step may start with a connection number (default 1). `&` sends a command without reading its
 * reply, and `?` reads one reply. An `&` command may block, so it is preceded by a `PING` in the same socket write. The
 * reply to that `PING` confirms that the command has arrived.
 */
const CASES: Readonly<Record<string, string>> = {
  'the handshake': `PING|PING a|PING a b|ECHO a|CLIENT GETNAME|CLIENT SETNAME a|CLIENT GETNAME|CLIENT SETNAME \x01|HELLO 4|HELLO x
    HELLO 2 x|CLIENT SETINFO LIB-NAME a|AUTH default secret|SET a 1|SELECT 1|GET a|DBSIZE|SELECT 16|SET b 1|FLUSHDB|SELECT 0|DBSIZE|QUIT`,
  'relative expiry times': `SETEX a 1000 b|PERSIST a|TTL a|PTTL b|PSETEX a 0 b|SET a b EX 0|SET a b EX 1 PX 1|SET a b PX|EXPIRE a 9223372036854775807
    EXPIRE a 1000|EXPIRE a 2000 LT|EXPIRE a 2000 GT|EXPIRE a 1 x|SET a c KEEPTTL|PERSIST a`,
  numbers: `INCRBYFLOAT a 0.1|INCRBYFLOAT a 0.2|INCRBYFLOAT a 10.3|INCRBYFLOAT a -10.6|INCRBYFLOAT b 5e3|SET c 01|INCR c|INCRBY d +1
    ZADD z 0.1 a 1e17 b 1e-5 c 7361823744000001 d 1e100 e -0.00025 f 123456.789 g|ZRANGE z 0 -1 WITHSCORES`,
  'sets of integers':
    'SADD t 3 10 -1|SMEMBERS t|SSCAN t 0 MATCH *1*|SADD u a|SRANDMEMBER u -3|SRANDMEMBER u|SPOP u 2|SPOP u|SPOP t -1',
  scans: 'SET a 1|HSET b c d|SCAN 0 TYPE hash|SCAN 0 MATCH a COUNT 100|SCAN x|SCAN 0 COUNT 0',
  'a watched key': `WATCH a|2 SET a 1|MULTI|INCR a|EXEC|WATCH a|2 GET a|2 SET a 5 NX|MULTI|INCR a|EXEC|WATCH b|2 DEL b|MULTI|EXEC
    WATCH a|2 FLUSHALL|MULTI|EXEC|WATCH a|2 SELECT 1|2 SET a 1|MULTI|EXEC`,
  'blocking list commands': `& BLPOP a b 0|2 & BRPOP b 0|3 RPUSH b 1 2 3|?|2 ?|3 LRANGE b 0 -1|BLPOP b 0|BLPOP b 0.01|BLPOP b -1|BLPOP b x
    & BLMOVE a c LEFT RIGHT 0|2 & BRPOPLPUSH c d 0|3 LPUSH a 1|?|2 ?|BRPOPLPUSH a b 0.01|& BLPOP e 0|& ECHO later|3 SET e 1|3 RENAME d e|?|?`,
  'blocking commands and transactions': `& BLPOP a 0|2 MULTI|2 LPUSH a 1|2 DEL a|2 BLPOP a 0|2 BLMOVE a b LEFT LEFT 0|2 BZPOPMIN a 0|2 EXEC
    2 MULTI|2 LPUSH a 2|2 LPUSH a 3|2 EXEC|?`,
  'blocking sorted-set commands':
    '& BZPOPMIN z 0|2 & BZPOPMAX y z 0|3 ZADD z 1 a 2 b 3 c|?|2 ?|BZPOPMAX z 1|BZPOPMIN z 0.01',
  'blocking stream reads': `XADD x 1 a b|& XREAD BLOCK 0 STREAMS y x $ $|2 & XREAD COUNT 1 BLOCK 0 STREAMS x 2|3 XADD x 2 c d|?|3 XADD x 3 e f|2 ?
    XREAD BLOCK 10 STREAMS x $|XREAD BLOCK -1 STREAMS x $`,
  subscriptions: `SUBSCRIBE a b|?|2 PSUBSCRIBE a*|2 SUBSCRIBE a|3 PUBLISH a 1|?|2 ?|2 ?|3 PUBLISH c 1|GET a|PING|UNSUBSCRIBE a|3 PUBLISH a 2|2 ?|2 ?
    UNSUBSCRIBE|UNSUBSCRIBE|GET a|2 PUNSUBSCRIBE|2 UNSUBSCRIBE`,
  'the script cache': `EVALSHA 1fa00e76656cc152ad327c13fe365858fd7be306 0|SCRIPT LOAD return\t42|EVAL return\t42 0|EVAL return 1|EVAL return -1
    SCRIPT LOAD return|EVALSHA 63143B6F8007B98C53CA2149822777B3566F9241 0|SCRIPT EXISTS 63143b6f8007b98c53ca2149822777b3566f9241 a|SCRIPT FLUSH
    EVALSHA 63143b6f8007b98c53ca2149822777b3566f9241 0`,
};

async function runSteps(server: TestServer, respVersion: string, steps: string): Promise<unknown[]> {
  const connections = [server.connect(), server.connect(), server.connect()];
  for (const connection of connections) await sendAll(connection, [['HELLO', respVersion], ['FLUSHALL']]);
  const replies: unknown[] = [];
  const blockedConnections = new Set<TestConnection>();
  for (const step of steps.split(/\||\n +/)) {
    const words = step.split(' ');
    const connection = connections[/^\d/.test(step) ? Number(words.shift()) - 1 : 0] as TestConnection;
    if (words[0] !== '&')
      replies.push([step, await (words[0] === '?' ? connection.readReply() : connection.request(...words))]);
    else if (blockedConnections.has(connection)) connection.send(words.slice(1));
    else {
      connection.send(['PING'], words.slice(1));
      await connection.readReply();
    }
    blockedConnections[words[0] === '&' ? 'add' : 'delete'](connection);
  }
  return replies;
}

/** Lua scripts, one per line. Each gets the key `k` and two arguments: `7` and a two-byte binary string. */
const SCRIPTS = String.raw`
return {1, 2.9, -2.9, 'a', true, false, {KEYS[1], ARGV}, nil, 3}
return {2^53, 1e18, 0x100000000 * 2097152, tostring(10 / 2), 10 / 4 .. '', 1700000000000 * 0x1000 .. '', tostring(1 % 0 ~= 0)}
return {{ok = 'fine'}, {err = 'BAD thing'}, redis.status_reply('a'), redis.error_reply('b'), redis.error_reply('MY c')}
return redis.error_reply('MY own error')
redis.call('SET', KEYS[1], 1700000000000 * 0x1000 + 1) redis.call('APPEND', KEYS[1], 0.1) return redis.call('GET', KEYS[1])
return {redis.call('GET', 'none') == false, redis.call('SET', 'a', ARGV[2]).ok, redis.call('GET', 'a')}
return redis.call('BLPOP', 'none', 0)
redis.call('ZADD', 'z', 1.5, 'a') redis.call('HSET', 'h', 'a', 1) return {redis.call('ZPOPMIN', 'z', 1), redis.call('HGETALL', 'h')}
redis.call('SET', 'a', 'b') redis.call('INCR', 'a') return 1
redis.call('SET', 'a', 'b') return {redis.pcall('LPOP', 'a').err, pcall(redis.call, 'LPOP', 'a')}
redis.call('SELECT', 1) return redis.call('SET', KEYS[1], 1)
return redis.call('GET')
return redis.call('GET', {})
return redis.call()
return redis.call('MULTI')
return missing
leaked = 1
string.leaked = 1
local a = nil return a.b
error('mine')
error({err = 'MY table'})
return 1 +
return {string.format('%d %5d %06d %.2f %s %x %%', 1700000000000, -2^40, 42, 1.005, 'a', 255), ('%d'):format(2^31)}
return {tonumber('0x10'), tonumber('1700000000000'), #ARGV[2], table.getn(ARGV), math.floor(2^40 + 0.5), math.pow(2, 3), unpack({1, 2})}
return {redis.sha1hex(ARGV[2]), bit.band(0xff, 0x0f, 7), bit.bor(1, 2), bit.bxor(5, 1), bit.lshift(1, 31), bit.rshift(-1, 28), bit.bnot(0)}
return {cjson.encode({}), cjson.encode({1, 'a/b\n"\127', true, cjson.null, {a = 1.5}, 1700000000000, 2^53}), cjson.encode({[1] = 1, [3] = 3})}
return cjson.encode({attempts = 3, delay = 0, jobId = 'a', backoff = {type = 'fixed', delay = 100}, [5] = ARGV[2]})
return cjson.encode({[100] = 1})
local v = cjson.decode('{"a":[1,null,"\\u00e9\\u0022\\\\u0041"],"b":{"c":1e3}}') return {v.a[1], v.a[2] == cjson.null, v.a[3], v.b.c, #v.a}
return (pcall(cjson.decode, '{'))
return cmsgpack.pack({1, -1, 200, -200, 70000, 2^40, -2^40, 1.5, 0.1, true, 'a', string.rep('b', 40), string.rep('c', 300), {}, {a = 1}}, nil)
return cjson.encode({cmsgpack.unpack(cmsgpack.pack({1, -33, 2^40, 0.1, false, {a = 'b', c = {2}}, string.rep('c', 40)}, 5))})
return cjson.encode(cmsgpack.unpack('\222\0\3\161a\192\161b\220\0\1\202\63\192\0\0\161c\209\255\0'))
return cmsgpack.unpack('\147\1')
for i = 1, 250 do redis.call('XADD', 'x', 'MAXLEN', '~', 120, i, 'a', 'b') end return {redis.call('XLEN', 'x'), redis.call('XTRIM', 'x', 'MAXLEN', '~', 10)}
`;

describe.skipIf(!hasRealRedis)("the simulated Redis replies like Debian's redis-server 7.0", () => {
  let realServer: TestServer;
  beforeAll(async () => {
    realServer = await startRealRedis();
  });
  afterAll(() => realServer.stop());

  test.each(Object.entries(CASES))('%s', async (_name, steps) => {
    for (const respVersion of ['2', '3']) {
      expect(await runSteps(await startSimulatedRedis(), respVersion, steps)).toEqual(
        await runSteps(realServer, respVersion, steps),
      );
    }
  });

  test.each(SCRIPTS.trim().split('\n'))('gives the same result for the script %s', async (script) => {
    const commands = [['FLUSHALL'], ['EVAL', script, '1', 'k', '7', '\xff\0'], ['KEYS', '*']];
    const simulated = await startSimulatedRedis();
    expect(await sendAll(simulated.connect(), commands)).toEqual(await sendAll(realServer.connect(), commands));
  });

  const allTemplates = Object.values(COMMAND_TEMPLATES).join('|');
  const orderedReplyTemplates = allTemplates.replace(/\b(?:KEYS|SMEMBERS|SUNION|SINTER|SDIFF) [^|\n]*\|/g, '');
  const commandGenerators: [string, fc.Arbitrary<string[]>][] = [
    ...Object.entries(COMMAND_TEMPLATES).map(([name, templates]): [string, fc.Arbitrary<string[]>] => [
      `on ${name}`,
      arbitraryCommand(templates),
    ]),
    ['of all kinds', arbitraryCommand(allTemplates)],
    [
      'in transactions',
      fc.oneof(
        arbitraryCommand(TRANSACTION_TEMPLATES),
        arbitraryCommand(orderedReplyTemplates),
        arbitraryCommand(orderedReplyTemplates),
      ),
    ],
    ['in scripts', arbitraryCommand(allTemplates).map((words) => ['EVAL', PCALL_SCRIPT, '0', ...words])],
  ];

  test.each(commandGenerators)('gives the same replies to random commands %s', async (_name, command) => {
    const realConnection = realServer.connect();
    const sequences = fc.array(command, { maxLength: 200, size: 'max' });
    const property = fc.asyncProperty(fc.constantFrom('2', '3'), sequences, async (respVersion, sequence) => {
      const [simulated, commands] = [
        (await startSimulatedRedis()).connect(),
        [['FLUSHALL'], ...sequence, ['DISCARD'], ['UNWATCH']],
      ];
      for (const each of [simulated, realConnection]) await each.request('HELLO', respVersion);
      expect(await sendAll(simulated, commands)).toEqual(await sendAll(realConnection, commands));
    });
    await fc.assert(property, { numRuns: RUNS });
  });

  test('each command has the same arity as in real Redis', async () => {
    const infos = (await realServer.connect().request('COMMAND', 'INFO', ...COMMANDS.keys())) as string[][];
    const arities = infos.slice(1).map((info) => info.slice(1, 3).join(' '));
    expect([...COMMANDS].map(([name, [arity]]) => `$${name} :${arity}`)).toEqual(arities);
  });
});

test('replaying the persisted changes restores the same data', async () => {
  const nondeterministicTemplates =
    'SPOP $t|XADD $x * a b|SET $s a PX $count|PEXPIRE $any $count|SELECT 1|SELECT 0|SELECT 0|FLUSHDB';
  const directCommand = fc.oneof(
    arbitraryCommand(Object.values(COMMAND_TEMPLATES).join('|')),
    arbitraryCommand(`${nondeterministicTemplates}|SADD $t $name $name`),
  );
  const command = fc.oneof(
    directCommand,
    directCommand.map((words) => ['EVAL', PCALL_SCRIPT, '0', ...words]),
  );
  const readTemplates =
    'PEXPIRETIME $|GET $|HGETALL $|LRANGE $ 0 -1|SMEMBERS $|ZRANGE $ 0 -1 WITHSCORES|XRANGE $ - +'.split('|');
  const keys = ['k', 'f', 'lex', ...KEY_PREFIXES.flatMap((kind) => [`${kind}1`, `${kind}2`])];
  const reads = keys.flatMap((key) => readTemplates.map((template) => template.replace('$', key).split(' ')));
  const dumpCommands = [['SELECT', '0'], ...reads, ['SELECT', '1'], ...reads];
  const property = fc.asyncProperty(fc.array(command, { maxLength: 100, size: 'max' }), async (commands) => {
    let nowMs = 1_000_000;
    const persisted: Change[] = [];
    const environment = {
      wallMs: () => nowMs,
      randomInt: (bound: number) => bound - 1,
      persist: (changes: readonly Change[]) => persisted.push(...changes),
    };
    const connection = (await startSimulatedRedis(environment)).connect();
    for (const words of commands) {
      // Sometimes move the clock backwards.
      nowMs += words.length % 3 === 0 ? -1 : 2;
      await connection.request(...words);
    }
    const recovered = (await startSimulatedRedis({ wallMs: () => nowMs }, [...persisted])).connect();
    expect(await sendAll(recovered, dumpCommands)).toEqual(await sendAll(connection, dumpCommands));
  });
  await fc.assert(property, { numRuns: RUNS });
});

test('the README lists exactly the supported commands', () => {
  const page = readFileSync(new URL('../README.md', import.meta.url), 'utf8');
  const documentedCommands = [...page.matchAll(/^\| [a-z ]+ \| ([A-Z, ]+) \|$/gm)].flatMap(([, names = '']) =>
    names.split(', '),
  );
  expect(documentedCommands.sort()).toEqual([...COMMANDS.keys()].map((name) => name.toUpperCase()).sort());
});
