// Compares the state machine with a simple model of a sequential store, for random commands on few keys with tight limits.
import { inspect } from 'node:util'
import { encodeCommand } from '../../../src/state/commands/command-codec.ts'
import type { Command, Compare, KvCommand, OperationCommand } from '../../../src/state/commands/commands.ts'
import type { Update, UpdateChange, UpdateCondition } from '../../../src/state/commands/update-codec.ts'
import { firstDifference, linesOfModel, linesOfStore } from '../../sim/model/state-lines.ts'
import { stableText } from '../../sim/stable-text.ts'
import { StateModel } from '../../sim/model/state-model.ts'
import { SeededRandom } from '../../support/seeded-random.ts'
import { StateDriver, setLimits } from './state-fixtures.ts'
import { runCount } from '../../support/run-count.ts'

const SEEDS = runCount(150)
const COMMAND_COUNT = 120
/** Comparing the whole state takes longer than applying a command. */
const COMPARE_INTERVAL = 10
const tenantId = 0
const KEYS = ['a', 'b', 'cc'].map((key) => Buffer.from(key))
const VALUES = ['', '1', '22', '333', '55555'].map((value) => Buffer.from(value))

const CONDITIONS = (['exists', 'missing', 'permanent', 'temporary', 'later', 'earlier'] as const).map((type) => ({
  type,
}))

class RandomCommands {
  readonly #random: SeededRandom
  #timeMs = 1_000

  constructor(seed: number) {
    this.#random = new SeededRandom(seed)
  }

  next(): Command {
    const timeMs = (this.#timeMs += this.#random.int(30))
    switch (this.#random.int(14)) {
      case 0:
      case 1:
      case 2:
        return { type: 'batch', timeMs, tenantId, commands: this.#operations() }
      case 12:
      case 13: {
        const isAtomic = this.#random.int(2) === 0
        const compare = Array.from({ length: this.#random.int(2) }, () => this.#compare())
        return { type: 'guarded', timeMs, tenantId, compare, commands: this.#operations(), isAtomic }
      }
      case 3:
      case 4:
      case 5:
        return {
          type: 'txn',
          timeMs,
          tenantId,
          compare: Array.from({ length: this.#random.int(3) }, () => this.#compare()),
          // oxlint-disable-next-line unicorn/no-thenable -- the field of a txn
          then: this.#operations(),
          else: this.#operations(),
        }
      case 6:
        return { type: 'expiry.sweep', timeMs, tenantId, countMax: 1 + this.#random.int(5) }
      case 7:
        return {
          ...setLimits(tenantId, { memoryBytes: 5 + this.#random.int(10), diskBytes: this.#random.int(40) }),
          timeMs,
        }
      case 8: {
        const { key, space } = this.#target()
        return { type: 'kv.delete-range', timeMs, tenantId, space, prefix: key, countMax: 1 + this.#random.int(3) }
      }
      default:
        return this.#operation()
    }
  }

  #pick<Item>(items: readonly Item[]): Item {
    return items[this.#random.int(items.length)] as Item
  }

  #target() {
    const space = this.#random.int(4) === 0 ? ('value' as const) : ('cache' as const)
    return { timeMs: this.#timeMs, tenantId, space, key: this.#pick(KEYS) }
  }

  #operations(): OperationCommand[] {
    return Array.from({ length: this.#random.int(7) }, () => this.#operation())
  }

  #operation(): KvCommand {
    const target = this.#target()
    const write = { ...target, ttlMs: this.#pick([0, 0, 0, 20, 200]), evict: this.#random.int(4) > 0 }
    const [value, newValue] = [this.#pick(VALUES), this.#pick(VALUES)]
    const kept = this.#random.int(3) === 0 && ({ keepsTtl: true } as const)
    switch (this.#random.int(18)) {
      case 12:
      case 13:
      case 14:
      case 15: {
        const { ttlMs, ...own } = write
        return { type: 'kv.update', ...own, ...this.#update(ttlMs, value) }
      }
      case 16:
      case 17: {
        const { ttlMs: _ttlMs, ...own } = write
        const flags = { isMove: this.#random.int(2) === 0, isNew: this.#random.int(3) === 0 }
        return { type: 'kv.copy', ...own, target: this.#pick(KEYS), ...flags }
      }
      case 0:
        return { type: 'kv.setnx', ...write, value }
      case 1:
        return { type: 'kv.cas', ...write, ...kept, oldValue: value, newValue }
      case 2:
        return { type: 'kv.cas-revision', ...write, ...kept, revision: 0, newValue }
      case 3:
      case 4:
        return { type: 'kv.bump', ...write, delta: 7n, min: null }
      case 5:
        return { type: 'kv.expire', ...target, ttlMs: write.ttlMs }
      case 6:
        return { type: 'kv.get', ...target }
      case 7:
        return { type: 'kv.delete', ...target }
      default:
        return { type: 'kv.set', ...write, ...kept, value }
    }
  }

  #update(ttlMs: number, value: Buffer): Update {
    return {
      conditions:
        this.#random.int(2) === 0 ? [] : [this.#pick<UpdateCondition>([...CONDITIONS, { type: 'equal', value }])],
      change: this.#pick<UpdateChange>([
        { type: 'none' },
        { type: 'set', value },
        { type: 'delete' },
        { type: 'append', value },
        { type: 'splice', offset: this.#random.int(4), value },
        { type: 'add', value: Buffer.from(this.#pick(['1', '0.5', '-1.25'])) },
      ]),
      expiry: this.#pick<Update['expiry']>([
        { type: 'keep', ms: 0 },
        { type: 'after', ms: ttlMs },
        { type: 'at', ms: this.#pick([0, this.#timeMs, this.#timeMs + 100]) },
      ]),
      withValue: this.#random.int(2) === 0,
      valueBytesMax: 7,
    }
  }

  #compare(): Compare {
    const { key, space } = this.#target()
    if (this.#random.int(3) === 0)
      return { type: this.#pick(['less', 'greater']), space, key, bound: this.#pick([-1n, 0n, 7n, 8n]) }
    return this.#random.int(2) === 0
      ? { type: this.#pick(['exists', 'missing']), space, key }
      : { type: 'value', space, key, value: this.#pick(VALUES) }
  }
}

test('random commands give the same results and the same state as in a sequential store', async () => {
  for (let seed = 1; seed <= SEEDS; seed++) {
    const commands = new RandomCommands(seed)
    const state = await StateDriver.open()
    const model = new StateModel()
    for (let index = 1; index <= COMMAND_COUNT; index++) {
      const command = commands.next()
      const expected = model.apply(index, encodeCommand(command)).result
      const actual = await state.apply(command).catch((error: unknown) => String(error))
      const isSame = stableText(actual) === stableText(expected)
      if (isSame && index % COMPARE_INTERVAL !== 0) continue
      const context = `seed ${seed}, entry ${index}: ${inspect(command, { depth: 4 })}`
      expect(`${context} ${stableText(actual)}`).toBe(`${context} ${stableText(expected)}`)
      const lines = await linesOfStore(state.stores.current(), state.reader)
      expect(`${context} ${firstDifference(lines, linesOfModel(model))}`).toBe(`${context} null`)
    }
  }
})
