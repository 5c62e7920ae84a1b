// Writes through a Sentinel client, and prints the node that has answered. Its arguments are the API key and the ports.
import { Redis } from 'ioredis'
import { delay, systemClock } from '../../../src/base/clock.ts'

const [password = '', ...ports] = process.argv.slice(2)
const sentinels = ports.map((port) => ({ host: '127.0.0.1', port: Number(port) }))
const redis = new Redis({ sentinels, name: 'insi', password, sentinelPassword: password })
for (;;) {
  process.stdout.write(
    await redis
      .incr('js')
      .then(() => redis.info('server'))
      .catch(String),
  )
  await delay(systemClock, 100)
}
