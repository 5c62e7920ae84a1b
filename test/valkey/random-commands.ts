// Makes random commands, valid and invalid. They avoid the differences that docs/reference/REDIS-REFERENCE.md lists, and replies that depend on the clock.
import { SeededRandom } from '../support/seeded-random.ts'
import { RandomCollectionCommands } from './random-collection-commands.ts'

export type Command = readonly string[]

/** Commands that one connection sends at once. */
export interface Step {
  readonly connection: number
  readonly commands: readonly Command[]
}

/** The last one only subscribes. */
export const CONNECTION_COUNT = 4

const KEYS = ['a', 'b', 'c', 'ü', 'a b', '', 'n\0l']
const INTEGERS = ['0', '1', '-1', '2', '-3', '7', '100', '9223372036854775807', '-9223372036854775808']
const NOT_INTEGERS = ['', 'x', '1.5', ' 1', '1 ', '9223372036854775808']
const CHANNELS = ['news', 'new', 'other']
const PATTERNS = ['[^_]*', 'n*', 'new?', '[no]*r', '[^n_]*', 'zzz*']
const NUMBERS = [
  '0',
  '-1',
  '255',
  '-129',
  '65536',
  '0.1',
  '-2.5',
  '1/3',
  '1e-7',
  '2^31',
  '2^32 + 5',
  '-2^40',
  '2^53',
  '2^62',
  '1e15',
  '1e20',
  '1e300',
  '123456.789',
]
const TEXTS = ['""', '"a"', '"12"', '"\\0\\255\\n/\\""', '"ü"', '("x"):rep(40)', '("y"):rep(300)']

export class RandomCommands {
  readonly #random: SeededRandom
  /** A sequence has either TTLs or fixed times, and only reads the same kind. */
  readonly #hasTtls: boolean
  /** Null if the sequence only has strings. */
  readonly #collections: RandomCollectionCommands | null
  #timeCount = 0

  constructor(seed: number) {
    this.#random = new SeededRandom(seed)
    this.#hasTtls = seed % 2 === 0
    this.#collections = seed % 3 === 0 ? null : new RandomCollectionCommands(this.#random)
  }

  next(): readonly Step[] {
    const connection = this.#random.int(CONNECTION_COUNT - 1)
    const step = (...commands: readonly Command[]): Step => ({ connection, commands })
    const data = (): Command[] => this.#some(6, () => this.#data())
    return this.#choose<readonly Step[]>(
      () => [step(this.#data())],
      () => [step(...data(), ...data())],
      () => [step(...data(), this.#session(), ...data())],
      () => [step(['MULTI'], ...this.#queued(), [this.#pick('EXEC', 'EXEC', 'EXEC', 'DISCARD')])],
      () => [step(...this.#some(4, () => [['MULTI'], ...this.#queued(), ['EXEC'], ...data()]).flat())],
      () => [step(...this.#some(4, () => [['MULTI'], ...data(), ['EXEC']]).flat())],
      () => [
        step(['WATCH', this.#key(), this.#key()]),
        { connection: this.#random.int(CONNECTION_COUNT - 1), commands: [this.#data()] },
        step(['MULTI'], ...this.#queued(), ['EXEC']),
      ],
      () => [step(...this.#some(3, () => this.#script()))],
      () => [step(this.#collections?.script() ?? ['EVAL', `return ${this.#expression()}`, '0'])],
      () => [
        { connection: CONNECTION_COUNT - 1, commands: [this.#subscription()] },
        step([this.#pick('PUBLISH', 'SPUBLISH'), this.#pick(...CHANNELS), 'published']),
      ],
    )
  }

  #pick<Item>(...items: readonly Item[]): Item {
    return items[this.#random.int(items.length)]!
  }

  #choose<Item>(...makers: readonly (() => Item)[]): Item {
    return this.#pick(...makers)()
  }

  #some<Item>(countMax: number, make: () => Item): Item[] {
    return Array.from({ length: 1 + this.#random.int(countMax) }, make)
  }

  #key(): string {
    return this.#pick(...KEYS)
  }

  #value(): string {
    return this.#pick(...INTEGERS, ...NOT_INTEGERS, 'hello', '\0\r\n', '007', '+7')
  }

  #integer(): string {
    return this.#pick(...INTEGERS, ...INTEGERS, ...NOT_INTEGERS, '01', '+1', '-0')
  }

  /** Valid times differ by hours, so that comparing them does not depend on when they were set. */
  #time(isMs: boolean): string {
    if (this.#random.int(5) === 0) return this.#pick('0', '-1', 'x', '', '-9223372036854775808')
    this.#timeCount += 1
    const seconds = (this.#hasTtls ? 1e8 : 1e10) + ((this.#timeCount * 7_919) % 80_000) * 1e4
    return String(isMs ? seconds * 1_000 + this.#random.int(1_000) : seconds)
  }

  #expiry(): Command {
    const isMs = this.#pick(true, false)
    return [(isMs ? 'PX' : 'EX') + (this.#hasTtls ? '' : 'AT'), this.#time(isMs)]
  }

  #data(): Command {
    if (this.#collections !== null && this.#random.int(8) > 0) return this.#collections.data()
    const [key, isMs] = [this.#key(), this.#pick(true, false)]
    const options = (...makers: readonly (() => Command)[]): Command =>
      this.#some(3, () => this.#choose(...makers))
        .slice(1)
        .flat()
    const flag =
      (...words: readonly string[]) =>
      (): Command => [this.#pick(...words)]
    const expiry = (): Command => this.#expiry()
    const offset = (): string => this.#pick('0', '1', '3', '-1', '-2', '-100', '100', 'x')
    const command = this.#choose<Command>(
      () => [this.#pick('GET', 'get', 'STRLEN', 'TYPE', 'GETDEL', 'PERSIST', 'INCR', 'DECR'), key],
      () => [this.#hasTtls ? 'TTL' : this.#pick('EXPIRETIME', 'PEXPIRETIME'), key],
      () => [this.#pick('MGET', 'EXISTS', 'TOUCH', 'DEL', 'UNLINK'), ...this.#some(3, () => this.#key())],
      () => [
        'SET',
        key,
        this.#value(),
        ...options(flag('NX', 'XX', 'get', 'KEEPTTL', 'odd'), expiry, () => ['IFEQ', this.#value()]),
      ],
      () => [this.#pick('SET', 'SETNX', 'GETSET', 'DELIFEQ'), key, this.#value()],
      () => (this.#hasTtls ? [isMs ? 'PSETEX' : 'SETEX', key, this.#time(isMs), this.#value()] : ['GET', key]),
      () => [this.#pick('MSET', 'MSETNX'), ...this.#some(3, () => [this.#key(), this.#value()]).flat()],
      () => {
        const pairs = this.#some(3, () => [this.#key(), this.#value()])
        const count = this.#random.int(8) === 0 ? this.#pick('0', '9', 'x') : String(pairs.length)
        return ['MSETEX', count, ...pairs.flat(), ...options(flag('NX', 'XX', 'KEEPTTL', 'GET'), expiry)]
      },
      () => [
        'LCS',
        key,
        this.#key(),
        ...options(flag('LEN', 'IDX', 'idx', 'WITHMATCHLEN'), () => ['MINMATCHLEN', offset()]),
      ],
      () => ['GETEX', key, ...options(flag('PERSIST', 'NX'), expiry)],
      () => ['APPEND', key, this.#pick('', 'x', 'ü')],
      () => ['SETRANGE', key, offset(), this.#pick('', 'x', 'yz')],
      () => [this.#pick('GETRANGE', 'SUBSTR'), key, offset(), offset()],
      () => [this.#pick('INCRBY', 'DECRBY'), key, this.#integer()],
      () => ['INCRBYFLOAT', 'float', this.#pick('0.5', '-1.25', '3', '1e2', '.5', '+2', '', 'x', ' 1')],
      () => [this.#pick('RENAME', 'RENAMENX'), key, this.#key()],
      () => ['COPY', key, this.#key(), ...options(flag('REPLACE', 'replace', 'odd'))],
      () => [
        `${isMs ? 'P' : ''}EXPIRE${this.#hasTtls ? '' : 'AT'}`,
        key,
        this.#time(isMs),
        ...options(flag('NX', 'XX', 'GT', 'lt', 'odd')),
      ],
    )
    return this.#random.int(30) === 0 ? command.slice(0, -1) : command
  }

  #queued(): Command[] {
    return this.#some(6, () =>
      this.#choose(...Array.from({ length: 9 }, () => () => this.#data()), () =>
        this.#pick(
          ['PING'],
          ['ECHO', 'a'],
          ['PING', 'b'],
          ['DBSIZE'],
          ['KEYS', 'a?b'],
          this.#collections?.blocking() ?? ['FLUSHDB'],
          this.#select(),
          this.#script(),
        ),
      ),
    )
  }

  #select(): Command {
    return ['SELECT', this.#pick('0', '1', '2', '15')]
  }

  #session(): Command {
    return this.#choose<Command>(
      () => this.#select(),
      () =>
        this.#pick(
          ['DBSIZE'],
          [this.#collections === null ? 'FLUSHDB' : 'PING'],
          ['UNWATCH'],
          ['EXEC'],
          ['DISCARD'],
          ['READWRITE', 'x'],
        ),
      () => ['KEYS', this.#pick('a', 'b*', '[c]', 'a?b', 'y*')],
      () => [this.#pick('PING', 'ECHO'), ...this.#some(3, () => this.#value()).slice(1)],
      () => ['EVAL_RO', `return redis.call("${this.#pick('GET', 'DEL', 'INCR')}", KEYS[1])`, '1', this.#key()],
      () => ['SCRIPT', 'LOAD', this.#pick('return 1', 'return (')],
    )
  }

  #subscription(): Command {
    const isPattern = this.#pick(true, false)
    const name = `${isPattern ? 'P' : this.#pick('', 'S')}${this.#pick('', 'UN')}SUBSCRIBE`
    return [name, ...this.#some(3, () => this.#pick(...(isPattern ? PATTERNS : CHANNELS)))]
  }

  /** Its keys are in ARGV, so the node has to discover them. */
  #script(): Command {
    const commands = this.#some(4, () => this.#data())
    let end = 0
    const calls = commands.map(({ length }) => {
      end += length
      const args = `unpack(ARGV, ${end - length + 1}, ${end})`
      return this.#pick(`redis.pcall(${args})`, `redis.call(${args})`, `{pcall(redis.call, ${args})}`)
    })
    // Maps and sets become tables, whose order is not defined.
    const mayHaveTables = commands.some(([name = '']) => /^(LCS|H|S[^E]|X)/.test(name))
    const start = mayHaveTables ? '' : this.#pick('', 'redis.setresp(3) ')
    return ['EVAL', `${start}return {${calls.join(', ')}}`, '0', ...commands.flat()]
  }

  #luaValue(level = 0): string {
    const inner = (): string => this.#luaValue(level + 1)
    const simple = [() => this.#pick(...NUMBERS), () => this.#pick(...TEXTS), () => this.#pick('true', 'false', '{}')]
    // The order of several fields is not defined.
    const tables = [
      () => `{${this.#some(level === 0 ? 20 : 3, inner).join(', ')}}`,
      () => `{[${this.#pick('"k"', '2', '-1')}] = ${inner()}}`,
    ]
    return this.#choose(...simple, ...(level < 2 ? tables : []))
  }

  #expression(): string {
    const number = (): string => this.#pick(...NUMBERS)
    const small = (): string => this.#pick(...NUMBERS.slice(0, 12))
    const format =
      this.#pick('', '>', '<', '!4', '>!') +
      this.#some(3, () => this.#pick('b', 'B', 'h', 'H', 'i3', 'I', 'l', 'L', 'f', 'd', 'xi')).join('')
    const packed = `struct.pack("${format}s", ${format.replaceAll(/[^a-wA-Z]/g, '').replaceAll(/./g, () => `${small()}, `)}"a")`
    return this.#choose(
      () => `redis.call("ECHO", ${number()} * ${this.#pick('1', '-1', '2^10', '2^-10')})`,
      () => `tostring(${number()} / ${number()})`,
      () =>
        `tostring(tonumber("${this.#pick('ff', '-1', '777777777777', ' 10 ', '0x1f', 'ffffffffffffffffff', '1.5', '')}", ${this.#pick(2, 8, 10, 16, 36)}))`,
      () => `string.format("${this.#pick('%d', '%5d', '%.3f', '%g', '%s', '%015d', '%.14d')}", ${small()})`,
      () =>
        `bit.${this.#pick('band', 'bor', 'bxor', 'lshift', 'rshift', 'arshift', 'rol', 'ror', 'bnot', 'bswap', 'tobit', 'tohex')}(${small()}, ${this.#pick('0', '3', '-4', '33', '2^32 + 5')})`,
      () => `cjson.encode(${this.#luaValue()})`,
      () => `cmsgpack.pack(cjson.decode(cjson.encode(${this.#luaValue()})))`,
      () => `cmsgpack.pack(${this.#luaValue()}, ${this.#luaValue()})`,
      () => `cjson.encode({cmsgpack.unpack(cmsgpack.pack(${this.#luaValue()}))})`,
      () => `{${packed}, struct.size("${format}"), cjson.encode({struct.unpack("${format}s", ${packed})})}`,
      () => this.#luaValue(),
    )
  }
}
