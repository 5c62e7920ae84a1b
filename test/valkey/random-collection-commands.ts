// Makes random commands for collections and bits. They avoid the differences that docs/reference/REDIS-REFERENCE.md lists, and replies that depend on chance.
import type { SeededRandom } from '../support/seeded-random.ts'
import type { Command } from './random-commands.ts'

/** A word, or words, that are chosen anew for each command. */
type Part = string | (() => string | Command)

/** For replies whose order is not defined. */
const SORTED = 'local all = redis.call(unpack(ARGV)) table.sort(all) return all'
/** Adds enough members for several pages. */
const FILL = `for n = ARGV[2], ARGV[2] + 299 do
  local member = (n * 7919 % 1000) .. ("."):rep(20)
  local args = ({RPUSH = {member}, SADD = {member}, HSET = {member, n}, ZADD = {n % 50, member}, XADD = {"9-*", "f", member}})[ARGV[1]]
  local reply = redis.pcall(ARGV[1], KEYS[1], unpack(args))
  if type(reply) == "table" then return reply end
end`
/** Without the times, the sizes of Redis's own tree, and the counters that it does not always know. */
const FULL = `local all = redis.call("XINFO", "STREAM", unpack(ARGV))
all[4], all[6] = 0, 0
for _, group in ipairs(all[18]) do
  group[6], group[8] = 0, 0
  for _, one in ipairs(group[12]) do one[3] = 0 end
  for _, consumer in ipairs(group[14]) do
    consumer[4], consumer[6] = 0, 0
    for _, one in ipairs(consumer[10]) do one[2] = 0 end
  end
end
return all`
/** Without the times. */
const PENDING =
  'local all = redis.call("XPENDING", unpack(ARGV)) for _, one in ipairs(all) do one[3] = 0 end return all'

export class RandomCollectionCommands {
  readonly #random: SeededRandom
  readonly #templates: readonly (readonly Part[])[]
  readonly #scripts: readonly (readonly Part[])[]
  readonly #blocking: readonly (readonly Part[])[]
  #time = 0

  constructor(random: SeededRandom) {
    this.#random = random
    const any =
      (...parts: readonly Part[]): Part =>
      () =>
        this.#words([parts[random.int(parts.length)]!])
    const all =
      (...parts: readonly Part[]): Part =>
      () =>
        this.#words(parts)
    const maybe = (...parts: readonly Part[]): Part => any(all(), all(...parts))
    const some = (...parts: readonly Part[]): Part => all(...parts, maybe(...parts, maybe(...parts)))
    const rarely =
      (rare: Part, usual: Part): Part =>
      () =>
        this.#words([random.int(12) === 0 ? rare : usual])
    const anyKey = any('list1', 'hash1', 'set1', 'zset1', 'stream1', 'a', 'b')
    const [list, hash, set, zset, stream] = ['list', 'hash', 'set', 'zset', 'stream'].map((type) =>
      rarely(anyKey, any(`${type}1`, `${type}2`)),
    ) as [Part, Part, Part, Part, Part]
    const bits = rarely(anyKey, any('mask1', 'mask2'))
    const member = any('a', 'b', 'c', '', '1', '10', '-2', 'ü', `500${'.'.repeat(20)}`)
    const index = rarely(any('x', '1.0', '2147483647'), any('0', '1', '2', '-1', '-2', '-3', '100', '-100', '250'))
    const count = rarely(any('-1', 'x', '0'), any('1', '2', '3', '120'))
    const score = rarely(
      any('x', '', 'nan', 'inf', '-inf', '+inf', '1e3'),
      any('0', '1', '2', '-1', '1.5', '0.1', '25'),
    )
    const bound = any(score, '-inf', '+inf', '(1', '(2', '(25')
    const lex = rarely(any('a', ''), any('-', '+', '[a', '(a', '[c', '(c', '[', '(1'))
    const [side, end] = [rarely('UP', any('LEFT', 'right')), rarely('UP', any('MIN', 'max'))]
    const counted = (key: Part): Part =>
      rarely(any(all('0', key), all('3', key)), any(all('1', key), all('2', key, key)))
    const limit = maybe('LIMIT', any('0', '1', '2', '100', 'x'), index)
    const withScores = maybe('WITHSCORES')
    const weight = rarely(any('x', 'inf'), any('1', '2', '0.5'))
    const weighted = all(
      '2',
      any(zset, set),
      zset,
      maybe('WEIGHTS', weight, weight),
      maybe('AGGREGATE', any('SUM', 'min', 'MAX', 'x')),
    )
    const id = rarely(
      any('x', '0', '1-x', '9-150'),
      () => `${Math.max(1, this.#time - random.int(6))}-${random.int(2)}`,
    )
    const newId = rarely(id, () => `${(this.#time += random.int(2))}-${random.int(3) === 0 ? '1' : '*'}`)
    const [first, last] = [any('-', '-', id, '(9-3'), any('+', '+', id, '9', '(9-200')]
    const trim = all(
      any(all('MAXLEN', maybe('='), any(count, '5')), all('MINID', id)),
      rarely(all('LIMIT', count), all()),
    )
    const [group, consumer] = [rarely('other', 'group'), any('ann', 'bob')]
    const offset = rarely(any('-1', 'x'), any('0', '1', '7', '8', '13', '70'))
    const field = all(rarely(any('u64', 'x'), any('i1', 'u2', 'i8', 'u8', 'i13', 'i64', 'u63')), any(offset, '#1'))
    const amount = any('1', '-1', '100', '255', '-129', '9223372036854775807')
    const unit = maybe(any('BYTE', 'bit'))
    const timeout = rarely(any('-1', 'x'), any('0', '0.5'))
    const [sketch, places] = [
      rarely(any('single', 'float'), any('seen1', 'seen2', 'seen3')),
      any('places', 'places', 'spots'),
    ]
    const elements = () =>
      Array.from({ length: random.int(8) === 0 ? 1_000 : random.int(3) }, () =>
        String(random.int(1e5)).repeat(1 + random.int(4)),
      )
    const degrees =
      (middle: number, spread: number): Part =>
      () =>
        (middle + (random.int(1e6) / 5e5 - 1) * spread).toFixed(6)
    const point = rarely(
      any(all('181', '0'), all('1', 'x')),
      any(
        all(degrees(13, 1), degrees(38, 1)),
        all(degrees(0, 179), degrees(0, 60)),
        all(any(degrees(179.4, 0.5), degrees(-179.4, 0.5)), degrees(60, 1)),
      ),
    )
    const [length, unitOfLength] = [
      rarely(any('-1', 'x'), any('0', '50', '200', '900')),
      rarely('x', any('km', 'km', 'MI', 'm', 'ft')),
    ]
    const area = all(
      any(all('FROMMEMBER', member), all('FROMLONLAT', point)),
      any(all('BYRADIUS', length), all('BYBOX', length, length)),
      unitOfLength,
    )
    // The order comes twice, because the last word can be left out.
    const nearest = all(any('ASC', 'desc'), maybe('COUNT', count), 'ASC')
    const details = maybe(some(any('WITHDIST', 'WITHHASH', 'withcoord', 'DESC')))
    const sorted = all(maybe('DESC'), limit, maybe(some('GET', any('#', '*', 'hash*->a', 'none'))))
    const fields = (...parts: readonly Part[]): Part =>
      all(
        rarely(any('x', all()), 'FIELDS'),
        rarely(
          all(any('0', '-1', '2', 'x'), ...parts),
          any(all('1', ...parts), all('2', ...parts, ...parts), all('3', ...parts, ...parts, ...parts)),
        ),
      )
    // No field expires while the test runs. Relative times differ between the servers, so they have their own key.
    const wrongTime = any('0', '1', '-1', 'x', '9223372036854775807')
    const seconds = rarely(wrongTime, any('4000000000', '4000000001', '4100000000'))
    const millis = rarely(any('0', '1', '-1', 'x'), any('4000000000000', '4000000000499', '4000000000500'))
    const newTime = any(all('EXAT', seconds), all('pxat', millis))
    const condition = maybe(rarely(some(any('NX', 'XX', 'GT', 'LT', 'x')), any('NX', 'xx', 'GT', 'LT')))

    this.#templates = [
      [any(all('HEXPIREAT', hash, seconds), all('HPEXPIREAT', hash, millis)), condition, fields(member)],
      [any('HEXPIRETIME', 'HPEXPIRETIME', 'HPEXPIRETIME', 'HPERSIST', 'HGETDEL'), hash, fields(member)],
      [
        'HSETEX',
        hash,
        maybe(some(any(newTime, newTime, 'FNX', 'fxx', 'NX', 'XX', 'KEEPTTL', rarely('PERSIST', all())))),
        fields(member, member),
      ],
      ['HGETEX', hash, maybe(any(newTime, 'persist'), rarely(any(newTime, 'KEEPTTL', 'NX'), all())), fields(member)],
      [
        any(
          all('HSETEX', 'lease', any('EX', 'PX'), any('0', '-1', '200000000'), 'FIELDS', '1', member, member),
          all(any('HEXPIRE', 'HPEXPIRE'), 'lease', any('0', '-1', '200000000'), maybe('NX'), fields(member)),
          all('HGETEX', 'lease', any('EX', 'PX'), any('0', '-1', '200000000'), fields(member)),
          all(any('HTTL', 'HPTTL'), 'small', fields(member)),
          all('PEXPIREAT', hash, '4000000000700'),
          all('PEXPIRETIME', hash),
        ),
      ],
      [any(all('PFADD', sketch, elements), all(any('PFCOUNT', 'PFCOUNT', 'PFMERGE'), some(sketch)))],
      ['GEOADD', 'places', maybe(some(any('NX', 'xx', 'CH', 'CH'))), some(point, member)],
      [
        any(
          all(any('GEOPOS', 'GEOHASH'), places, some(member)),
          all('GEODIST', places, member, member, maybe(unitOfLength)),
        ),
      ],
      [any(all('GEOSEARCH', places, area, nearest, details), all('GEOSEARCHSTORE', 'spots', places, area, nearest))],
      [
        any(
          all(any('GEORADIUS', 'GEORADIUS_RO'), places, point),
          all(any('GEORADIUSBYMEMBER', 'GEORADIUSBYMEMBER_RO'), places, member),
        ),
        length,
        unitOfLength,
        nearest,
        details,
        maybe('STORE', 'spots'),
      ],
      [
        any('SORT', 'SORT_RO'),
        any(
          all(any(list, set, zset, 'numbers'), any(all(), 'ALPHA', all('BY', 'hash*->1'))),
          all(any('places', 'sorted'), 'BY', 'none'),
        ),
        sorted,
        maybe('STORE', 'sorted'),
      ],
      [
        any(
          all('HSET', 'small', some(member, member)),
          all('HDEL', 'small', member),
          all('HINCRBY', 'small', member, '0'),
        ),
      ],
      [
        any(
          all(any('HGETALL', 'HKEYS', 'HVALS'), 'small'),
          all('HSCAN', 'small', '0', maybe(rarely('NOSCORES', 'novalues')), maybe('MATCH', '1*')),
        ),
      ],
      [any('LPUSH', 'RPUSH', 'RPUSH', 'LPUSHX', 'RPUSHX'), list, some(member)],
      [any('LPOP', 'RPOP'), list, maybe(count)],
      [any('LRANGE', 'LRANGE', 'LTRIM'), list, index, index],
      [any(all('LLEN', list), all('LINDEX', list, index), all(any('LSET', 'LREM'), list, index, member))],
      ['LINSERT', list, any('BEFORE', 'after', 'x'), member, member],
      ['LPOS', list, member, maybe('RANK', index), maybe('COUNT', count), maybe('MAXLEN', count)],
      [
        any(
          all('LMOVE', list, list, side, side),
          all('RPOPLPUSH', list, list),
          all('LMPOP', counted(list), side, maybe('COUNT', count)),
        ),
      ],

      [any('HSET', 'HSET', 'HMSET'), hash, some(member, member)],
      [any(all('HSETNX', hash, member, member), all('HINCRBY', hash, member, any(index, amount)), all('HLEN', hash))],
      [any(all(any('HGET', 'HEXISTS', 'HSTRLEN'), hash, member), all(any('HMGET', 'HDEL'), hash, some(member)))],
      ['HINCRBYFLOAT', 'single', 'f', any('0.5', '-2', 'x', 'inf', '1e2')],
      [
        any(
          all(any('HGETALL', 'HRANDFIELD'), 'single'),
          all('HRANDFIELD', 'single', any('1', '-2', '0', 'x'), maybe('WITHVALUES')),
        ),
      ],
      ['HSCAN', 'single', any('0', '0', 'x'), maybe('MATCH', any('f*', 'g')), maybe('COUNT', count)],

      [any('SADD', 'SADD', 'SREM', 'SMISMEMBER'), set, some(member)],
      [any(all('SCARD', set), all('SISMEMBER', set, member), all('SMOVE', set, set, member))],
      [
        any(
          all(any('SINTERSTORE', 'SUNIONSTORE', 'SDIFFSTORE'), set, some(set)),
          all('SINTERCARD', counted(set), maybe('LIMIT', count)),
        ),
      ],
      [any(all('SADD', 'numbers', some(any('1', '10', '2', '-5'))), all('SMEMBERS', 'numbers'))],

      ['ZADD', zset, some(score, member)],
      ['ZADD', zset, some(any('NX', 'xx', 'GT', 'LT', 'CH', 'INCR')), some(score, member)],
      [any(all('ZINCRBY', zset, score, member), all(any('ZREM', 'ZMSCORE'), zset, some(member)), all('ZCARD', zset))],
      [any(all('ZSCORE', zset, member), all(any('ZRANK', 'ZREVRANK'), zset, member, maybe('WITHSCORE')))],
      [any(all(any('ZCOUNT', 'ZREMRANGEBYSCORE'), zset, bound, bound), all('ZREMRANGEBYRANK', zset, index, index))],
      [
        any(all('ZRANGE', zset, index, index, maybe('REV')), all('ZREVRANGE', zset, index, index)),
        withScores,
        rarely(limit, all()),
      ],
      [
        any(
          all('ZRANGE', zset, bound, bound, 'BYSCORE', maybe('REV')),
          all(any('ZRANGEBYSCORE', 'ZREVRANGEBYSCORE'), zset, bound, bound),
        ),
        limit,
        withScores,
      ],
      ['ZRANGESTORE', zset, zset, any(all(index, index), all(bound, bound, 'BYSCORE', limit)), maybe('REV')],
      [
        any(
          all('ZADD', 'words', some('0', member)),
          all(any('ZLEXCOUNT', 'ZREMRANGEBYLEX'), 'words', lex, lex),
          all('ZSCAN', 'words', '0', maybe(rarely('NOVALUES', 'NOSCORES'))),
        ),
      ],
      [
        any(
          all(any('ZRANGEBYLEX', 'ZREVRANGEBYLEX'), 'words', lex, lex),
          all('ZRANGE', 'words', lex, lex, 'BYLEX', maybe('REV')),
        ),
        limit,
      ],
      [
        any(
          all(any('ZPOPMIN', 'ZPOPMAX'), zset, maybe(count)),
          all('ZMPOP', counted(zset), end, maybe('COUNT', count)),
        ),
      ],
      [any(all(any('ZUNION', 'ZINTER'), weighted, withScores), all(any('ZUNIONSTORE', 'ZINTERSTORE'), zset, weighted))],
      [
        any(
          all('ZDIFF', counted(zset), withScores),
          all('ZDIFFSTORE', zset, counted(zset)),
          all('ZINTERCARD', counted(zset), maybe('LIMIT', count)),
        ),
      ],

      ['XADD', stream, rarely('NOMKSTREAM', all()), rarely(trim, all()), newId, some(member, member)],
      ['XADD', stream, newId, 'field', member],
      [any(all('XLEN', stream), all('XDEL', stream, some(id)), all('XTRIM', stream, trim))],
      [any(all('XRANGE', stream, first, last), all('XREVRANGE', stream, last, first)), maybe('COUNT', count)],
      [
        'XREAD',
        maybe('COUNT', count),
        'STREAMS',
        any(all(stream, any(id, '$', '+')), all('stream1', 'stream2', id, id)),
      ],
      [
        'XGROUP',
        any(
          all('CREATE', stream, group, any('0', '$', id), maybe('MKSTREAM')),
          all(any('CREATECONSUMER', 'DELCONSUMER'), stream, group, consumer),
          rarely(all('DESTROY', stream, group), all('SETID', stream, group, id)),
        ),
      ],
      [
        'XREADGROUP',
        'GROUP',
        group,
        consumer,
        maybe('COUNT', count),
        rarely('NOACK', all()),
        'STREAMS',
        stream,
        any('>', '>', '0', id),
      ],
      [any(all('XACK', stream, group, some(id)), all('XPENDING', stream, group), all('XSETID', stream, id))],
      [
        'XCLAIM',
        stream,
        group,
        consumer,
        any('0', '1000000'),
        some(id),
        maybe(any('FORCE', 'JUSTID', all('RETRYCOUNT', count), all('LASTID', id))),
      ],
      ['XAUTOCLAIM', stream, group, consumer, any('0', '1000000'), first, maybe('COUNT', count), maybe('JUSTID')],

      [any(all('SETBIT', bits, offset, any('0', '1', '1', '2')), all('GETBIT', bits, offset), all('GET', bits))],
      [
        any(
          all('BITCOUNT', bits, maybe(index, index, unit)),
          all('BITPOS', bits, any('0', '1'), maybe(index, maybe(index, unit))),
        ),
      ],
      ['BITOP', any('AND', 'or', 'XOR', 'NOT'), bits, some(bits)],
      [
        rarely('BITFIELD_RO', 'BITFIELD'),
        bits,
        some(
          any(all('GET', field), all(any('SET', 'INCRBY'), field, amount), all('OVERFLOW', any('WRAP', 'SAT', 'fail'))),
        ),
      ],

      [
        any(
          all(any('TYPE', 'EXISTS', 'GET', 'STRLEN', 'INCR', 'PERSIST'), anyKey),
          all('MGET', anyKey, anyKey),
          rarely(all('DEL', anyKey), all('TOUCH', anyKey)),
        ),
      ],
      [
        any(
          ...[list, hash, set, zset, stream].map((key) =>
            all(any(all('RENAME', key, key), all('COPY', key, key, maybe('REPLACE')))),
          ),
        ),
      ],
    ]
    this.#scripts = [
      [
        'EVAL',
        SORTED,
        '0',
        any(
          all(any('HGETALL', 'HKEYS', 'HVALS'), hash),
          all('SMEMBERS', set),
          all('SPOP', 'numbers', any('0', '9', '-1')),
          all(any('SINTER', 'SUNION', 'SDIFF'), some(set)),
        ),
      ],
      [
        'EVAL',
        FILL,
        '1',
        any(all(list, 'RPUSH'), all(hash, 'HSET'), all(set, 'SADD'), all(zset, 'ZADD'), all(stream, 'XADD')),
        any('0', '200'),
      ],
      ['EVAL', FULL, '0', stream, 'FULL', maybe('COUNT', count)],
      ['EVAL', PENDING, '0', stream, group, maybe('IDLE', any('0', '1000000')), first, last, count, maybe(consumer)],
    ]
    this.#blocking = [
      [
        any(
          all(any('BLPOP', 'BRPOP'), some(list)),
          all('BLMOVE', list, list, side, side),
          all('BRPOPLPUSH', list, list),
        ),
        timeout,
      ],
      [any('BZPOPMIN', 'BZPOPMAX'), some(zset), timeout],
      [
        any(all('BLMPOP', timeout, counted(list), side), all('BZMPOP', timeout, counted(zset), end)),
        maybe('COUNT', count),
      ],
      ['XREAD', 'BLOCK', any('0', '-1'), 'STREAMS', stream, id],
    ]
  }

  data(): Command {
    const command = this.#from(this.#templates)
    return this.#random.int(30) === 0 ? command.slice(0, -1) : command
  }

  script(): Command {
    return this.#from(this.#scripts)
  }

  /** Only for transactions, where it does not block. */
  blocking(): Command {
    return this.#from(this.#blocking)
  }

  #from(templates: readonly (readonly Part[])[]): Command {
    return this.#words(templates[this.#random.int(templates.length)]!)
  }

  #words(parts: readonly Part[]): Command {
    return parts.flatMap((part) => (typeof part === 'string' ? part : part()))
  }
}
