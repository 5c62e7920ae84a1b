// Random commands that read and change parts of strings, around the sizes at which Insi stores them in another way.
import { SimRandom } from '../sim/world/sim-random.ts'
import type { Command } from './random-commands.ts'

const KIB = 1024
const BORDERS = [0, 4 * KIB, 8 * KIB, 12 * KIB, 64 * KIB]
/** Only the key `long` gets there. */
const LONG_BORDERS = [...BORDERS, 128 * KIB, 3 * KIB * KIB, 3 * KIB * KIB + 4 * KIB]
const SCRIPT = `local replies = {}
for at, words in ipairs(cjson.decode(ARGV[1])) do replies[at] = redis.call(unpack(words)) end
return replies`

export class RandomStringParts {
  readonly #random: SimRandom

  constructor(seed: number) {
    this.#random = new SimRandom(seed)
  }

  next(): { readonly commands: readonly Command[]; readonly connection: number }[] {
    const random = this.#random
    const commands = Array.from({ length: 1 + random.int(5) }, () => this.#command())
    const sent = random.pick([
      commands.slice(0, 1),
      commands,
      [['MULTI'], ...commands, ['EXEC']],
      [['EVAL', SCRIPT, '0', JSON.stringify(commands)]],
    ])
    return [{ commands: [['SELECT', random.pick(['0', '1'])], ...sent], connection: 0 }]
  }

  #command(): string[] {
    const random = this.#random
    const key = random.pick(['a', 'a', 'b', 'long'])
    const short = random.pick(['a', 'b'])
    const at = (): number => Math.max(0, random.pick(key === 'long' ? LONG_BORDERS : BORDERS) + random.int(9) - 4)
    const bit = (): number => 8 * at() + random.int(8)
    const text = (): string => random.pick(['x', 'yz', 'q']).repeat(random.pick([0, 1, 1, 3, 2_500]))
    const field = () => [random.pick(['SET', 'INCRBY']), random.pick(['u8', 'i13', 'u32']), bit(), random.int(999)]
    const start = at()
    const words = random.pick([
      () => ['SETBIT', key, bit(), random.int(2)],
      () => ['SETRANGE', key, at(), text()],
      () => ['APPEND', key, text()],
      () => ['BITFIELD', key, ...field(), 'GET', 'u16', bit(), 'OVERFLOW', random.pick(['SAT', 'FAIL']), ...field()],
      () => ['GETRANGE', key, start, start + random.pick([3, 9_000])],
      () =>
        random.pick([
          ['GETBIT', key, bit()],
          ['STRLEN', key],
          ['GETRANGE', key, -20, -1],
          ['BITCOUNT', key, bit(), bit(), 'BIT'],
          ['BITPOS', key, random.int(2), at()],
          ['GET', short],
        ]),
      () =>
        random.pick([
          ['SET', short, text()],
          ['GETDEL', short],
          ['GETEX', short, 'EX', 1e8],
          ['PERSIST', key],
          ['COPY', 'a', 'b', 'REPLACE'],
          ['BITOP', 'NOT', 'b', 'a'],
        ]),
      () =>
        random.pick([
          ['RENAME', short, random.pick(['a', 'b', 'long'])],
          ['COPY', short, 'long', 'REPLACE'],
          ['COPY', 'long', 'copy', 'REPLACE'],
          ['GETRANGE', 'copy', start, start + 9_000],
          ['EXPIRE', key, random.pick([1e8, 1e8, 0])],
          ['TTL', key],
          ['PFADD', 'visitors', ...Array.from({ length: random.pick([1, 2_000]) }, () => random.int(1e6))],
          ['SETRANGE', 'visitors', 0, 'HYLL'],
          ['PFCOUNT', 'visitors'],
        ]),
    ])()
    return words.map(String)
  }
}
