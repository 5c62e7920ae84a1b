// A quiet tenant beside twenty others, each of which repeats a pipeline of 1,000 tiny SETs.
import { once } from 'node:events'
import { connect } from 'node:net'
import { setTimeout } from 'node:timers/promises'
import { encoded } from '../../test/support/connections/redis-client.ts'
import { quantile } from '../compare.ts'
import { asTenant } from '../targets.ts'
import type { Target } from '../targets.ts'
import { startQuiet } from './quiet.ts'

const [TENANT_COUNT, COMMAND_COUNT, WARM_UP_MS] = [20, 1_000, 2_000]
const OK_BYTES = '+OK\r\n'.length

export async function measureCrowd(cluster: Target, seconds: number): Promise<string> {
  const pipeline = Buffer.concat(Array.from({ length: COMMAND_COUNT }, (_, at) => encoded(['SET', `k${at}`, 'v'])))
  const tenant = await asTenant(cluster, 0, 'quiet')
  let [doneCount, isStopping] = [0, false]
  const measure = async () => {
    const quiet = await startQuiet(tenant)
    await setTimeout(WARM_UP_MS)
    quiet.measure(true)
    doneCount = 0
    await setTimeout(1_000 * seconds)
    const perSecond = doneCount / seconds
    const { errorCount, latenciesMs } = await quiet.stop()
    return { errorCount, medianMs: quantile(latenciesMs, 0.5), perSecond }
  }
  const repeat = async (): Promise<void> => {
    const { redisPort = 0, token } = await asTenant(cluster)
    const socket = connect(redisPort, '127.0.0.1')
    let leftBytes = OK_BYTES
    socket.write(encoded(['AUTH', token]))
    socket.on('data', (chunk: Buffer) => {
      if (chunk.includes('-')) socket.destroy(new Error(String(chunk)))
      if ((leftBytes -= chunk.length) > 0) return
      leftBytes = COMMAND_COUNT * OK_BYTES
      doneCount += COMMAND_COUNT
      if (isStopping) socket.end()
      else socket.write(pipeline)
    })
    await once(socket, 'close')
  }
  const before = await measure()
  const [{ errorCount, medianMs, perSecond }] = await Promise.all([
    measure().finally(() => (isStopping = true)),
    ...Array.from({ length: TENANT_COUNT }, repeat),
  ])
  const ratio = `${(medianMs / before.medianMs).toFixed(0)} times that without them`
  return `${perSecond.toFixed(0)} SETs a second. The quiet median is ${medianMs.toFixed(0)} ms, ${ratio}, with ${errorCount} errors`
}
