// A busy tenant in its own process. It sends its counts when it has begun, and in reply to each message. After `stop`, it finishes first.
import { setTimeout } from 'node:timers/promises'
import type { Door } from './callers.ts'
import { NEIGHBORS } from './neighbors.ts'

const [name = '', door = ''] = process.argv.slice(2)
const state = { doneCount: 0, failedCount: 0, isStopping: false }
const loops = ((await NEIGHBORS[name]?.(JSON.parse(door) as Door)) ?? []).map(async (call) => {
  while (!state.isStopping) {
    if (await call()) state.doneCount += 1
    else await setTimeout(100, (state.failedCount += 1))
  }
})
process.on('disconnect', () => process.exit())
process.on('message', (message) => {
  state.isStopping = message === 'stop'
  void Promise.all(state.isStopping ? loops : []).then(() => process.send?.(state))
})
process.send?.(state)
