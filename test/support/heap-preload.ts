// Preloaded into a node: SIGWINCH prints how much heap is in use after a full garbage collection.
import { setFlagsFromString } from 'node:v8'
import { runInNewContext } from 'node:vm'

setFlagsFromString('--expose-gc')
const collectGarbage = runInNewContext('gc') as () => void
let count = 0

process.on('SIGWINCH', () => {
  collectGarbage()
  collectGarbage()
  count += 1
  process.stderr.write(`heap ${process.pid} ${count}: ${process.memoryUsage().heapUsed}\n`)
})
