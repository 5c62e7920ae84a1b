// Devices with their own API keys share batches, while one of the keys is deleted. That one writes nothing afterward, and the others do not notice.
import { delay } from '../../../src/base/clock.ts'
import type { Services } from '../../../src/services/services.ts'
import { ALIASES_PER_TENANT_MAX } from '../../../src/state/apply/api-keys.ts'
import type { SimNode } from '../world/sim-node.ts'
import { VALUES, numberIn } from './tenant.ts'
import type { Application } from './tenant.ts'

const DEVICE_COUNT = 3
const DELETION_MS_MAX = 20

export const fleet: Application = (tenant) => {
  const { random, world } = tenant
  const readings = tenant.counter('readings', VALUES)
  const tokens = [tenant.token]
  /** By the name of the value that an API key has written, the revision of the key's deletion. */
  const deletions = new Map<string, number>()
  let keyCount = 0

  async function createKey({ aliases, authenticator }: Services) {
    const token = await aliases.create(tenant.caller)
    return { token, keyUuid: (await authenticator.authenticate(token)).presentedKeyUuid }
  }
  const report = (node: SimNode, token: string) =>
    readings.add(() => tenant.sendAs(token, node, VALUES, ['HINCRBY', 'readings', 'n', '1']).then(numberIn))

  tenant.repeat(2, 200, (node) => Promise.all(tokens.map((token) => report(node, token))))
  tenant.repeat(1, 200, async (node, services) => {
    // A key whose creation or deletion has an unknown outcome may be left behind.
    if (keyCount >= ALIASES_PER_TENANT_MAX) return
    keyCount += 1
    const { keyUuid, token } = await createKey(services)
    if (tokens.length < DEVICE_COUNT) return void tokens.push(token)
    const name = `written by ${keyUuid}`
    const remove = async (): Promise<void> => {
      await delay(world.clock, random.int(DELETION_MS_MAX))
      const { tenantId } = tenant.caller
      const result = await services.proposer.submit({
        type: 'key.delete',
        timeMs: services.clock.nowMs(),
        tenantId,
        keyUuid,
      })
      if (!result.ok) return
      keyCount -= 1
      deletions.set(name, result.revision)
    }
    await Promise.all([
      ...tokens.map((one) => report(node, one)),
      node.redis?.(token, VALUES, [['EVAL', 'return redis.call("INCR", KEYS[1])', '1', name]]),
      remove(),
    ])
  })

  return async () => {
    await tenant.succeed((node) => report(node, tenant.token))
    readings.checkGaps()
    for (const [name, revision] of deletions) {
      for (const { state } of tenant.nodes) {
        const written = state?.reader.get('value', tenant.caller.tenantId, Buffer.from(name), 0)?.revision ?? 0
        if (written > revision) world.trace.violate(`a deleted API key has written: ${name} at ${written}`)
      }
    }
  }
}
