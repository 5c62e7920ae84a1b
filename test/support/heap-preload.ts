// Preloaded into a node: SIGWINCH prints how much memory is in use after a full garbage collection. SIGURG writes a heap snapshot, and
// prints its path.
import { tmpdir } from 'node:os'
import { setFlagsFromString, writeHeapSnapshot } from 'node:v8'
import { runInNewContext } from 'node:vm'

setFlagsFromString('--expose-gc')
const collectGarbage = runInNewContext('gc') as () => void
let count = 0

process.on('SIGWINCH', () => {
  collectGarbage()
  collectGarbage()
  count += 1
  process.stderr.write(`heap ${process.pid} ${count}: ${JSON.stringify(process.memoryUsage())}\n`)
})

process.on('SIGURG', () => {
  process.stderr.write(`snapshot ${writeHeapSnapshot(`${tmpdir()}/insi-${process.pid}.heapsnapshot`)}\n`)
})
