// The commands that estimate the number of different elements.
import type { Call } from '../call.ts'
import { command } from '../command.ts'
import type { Commands, More } from '../command.ts'
import { Sketch } from './sketch.ts'

const ALL: More = { keys: [1, -1, 1] }
/** Even an empty sketch takes about as long as looking at this many members of a collection. */
const SKETCH_MEMBERS = 256
/** Merging this many bytes takes about as long as looking at one. */
const BYTES_PER_MEMBER = 160

function unionOf(call: Call, keys: readonly string[]): Sketch {
  call.spend(SKETCH_MEMBERS)
  const sketch = new Sketch()
  for (const key of new Set(keys)) {
    const stored = call.string(key)
    call.spend((stored?.length ?? 0) / BYTES_PER_MEMBER)
    if (stored !== undefined) sketch.merge(stored)
  }
  return sketch
}

export const HYPERLOGLOG_COMMANDS: Commands = {
  PFADD: command(-2, 'set', (call, [key = '', ...elements]) => {
    const sketch = unionOf(call, [key])
    const isChanged = elements.map((one) => sketch.add(one)).includes(true) || call.typeOf(key) === 'none'
    if (isChanged) call.setString(key, sketch.encode(), 'pfadd')
    call.out.integer(Number(isChanged))
  }),
  PFCOUNT: command(-2, 'get', (call, keys) => call.out.integer(unionOf(call, keys).count), ALL),
  PFMERGE: command(
    -2,
    'cas',
    (call, keys) => {
      call.setString(keys[0] ?? '', unionOf(call, keys).encode(), 'pfadd')
      call.out.status('OK')
    },
    ALL,
  ),
}
