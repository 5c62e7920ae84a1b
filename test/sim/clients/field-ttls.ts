// Scripts add fields that expire soon to a hash with a counter. Expired fields must be invisible, and be removed without another write.
import type { SimNode } from '../world/sim-node.ts'
import { CACHE, VALUES, numberIn } from './tenant.ts'
import type { Application, Tenant } from './tenant.ts'

const TTL_MS_MAX = 1_500
/** The heads of the hashes need less than this, and a field needs more. */
const FIELD_BYTES = 200

const ADD = `local n = redis.call("HINCRBY", "hash", "n", 1)
for _, key in ipairs({"hash", "brief"}) do redis.call("HSETEX", key, "PX", ARGV[1], "FIELDS", 1, n % 40, ("x"):rep(${FIELD_BYTES})) end
redis.call("HPEXPIRE", "hash", ARGV[1], "GT", "FIELDS", 2, (n + 30) % 40, "n")
redis.call("HGETDEL", "hash", "FIELDS", 1, (n + 35) % 40)
if n % 8 == 0 then redis.call("COPY", "hash", "copy", "REPLACE") end
return n`

const READ = `for _, key in ipairs({"hash", "brief", "copy"}) do
  local fields = redis.call("HKEYS", key)
  if #fields ~= redis.call("HLEN", key) or math.min(#fields, 1) ~= redis.call("EXISTS", key) then return redis.error_reply("a wrong size") end
  for _, field in ipairs(fields) do
    local ms = redis.call("HPTTL", key, "FIELDS", 1, field)[1]
    if (field == "n") ~= (ms == -1) or (field ~= "n" and ms < 1) then return redis.error_reply("a wrong TTL") end
  end
end
return tonumber(redis.call("HGET", "hash", "n")) or 0`

export const fieldTtls: Application = (tenant) => {
  const { random } = tenant
  const checks = [VALUES, CACHE].map((database) => {
    const n = tenant.counter('n', database)
    const send = (node: SimNode, ...words: string[]) => tenant.send(node, database, words).then(numberIn)
    const add = (node: SimNode) => n.add(() => send(node, 'EVAL', ADD, '0', `${1 + random.int(TTL_MS_MAX)}`))
    const read = (node: SimNode) =>
      n.read(() => (random.chance(0.5) ? send(node, 'EVAL_RO', READ, '0') : send(node, 'HGET', 'hash', 'n')))
    tenant.repeat(2, 200, add)
    tenant.repeat(1, 300, read)
    return async () => {
      // Nothing can be added if a node still has an earlier release.
      await tenant.succeed(read)
      n.checkGaps()
    }
  })
  return async () => {
    for (const check of checks) await check()
    await tenant.succeed(async (node) => (tenant.nodes.some((one) => hasFields(tenant, one)) ? null : node))
  }
}

function hasFields({ caller }: Tenant, { state }: SimNode): boolean {
  const { diskBytes = 0, memoryBytes = 0 } = state?.reader.usage(caller.tenantId) ?? {}
  return Math.max(diskBytes, memoryBytes) > FIELD_BYTES
}
