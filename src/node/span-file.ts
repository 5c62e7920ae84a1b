// Keeps the spans of a node's log in its data directory, so that they return to a volume snapshot together with the data.
import { crc32 } from 'node:zlib'
import { messageOf } from '../base/errors.ts'
import type { Log } from '../base/log.ts'
import type { TimedSpan } from '../state/span-table.ts'
import type { StateMachine } from '../state/state-machine.ts'
import { NodeDisk } from '../storage/node-disk.ts'

const FILE = 'spans'

/** Call this before entries are applied. A file that is damaged, or of another cluster, is ignored. The result waits for the last write. */
export async function keepSpans(
  directory: string,
  state: StateMachine,
  clusterId: () => string | null,
  log: Log,
): Promise<() => Promise<void>> {
  const disk = new NodeDisk(directory)
  const sumOf = (json: string): string => String(crc32(`${clusterId()}${json}`))
  const [sum, stored = ''] = String(await disk.readFile(FILE).catch(() => '')).split('\n')
  state.spans.resume(state.loaded.applied, sum === sumOf(stored) ? (JSON.parse(stored) as TimedSpan[]) : [])
  let saving = Promise.resolve()
  let isDue = false
  const save = async (): Promise<void> => {
    isDue = false
    const json = JSON.stringify(state.spans.all)
    await disk
      .writeFileAtomic(FILE, Buffer.from(`${sumOf(json)}\n${json}\n`))
      .catch((error: unknown) => log.debug({ reason: messageOf(error) }, 'could not save the spans of the log'))
  }
  state.spans.onChange = () => {
    if (!isDue) saving = saving.then(save)
    isDue = true
  }
  return () => saving
}
