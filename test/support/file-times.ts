// Records how long each test file takes, for `.ci/run`.
import { appendFileSync, readFileSync } from 'node:fs'
import path from 'node:path'

const TICKS_PER_SECOND = 100

/** Of this process and its children that have ended. */
function processorSeconds(): number {
  const fields = readFileSync('/proc/self/stat', 'utf8').replace(/.*\) /, '').split(' ')
  return fields.slice(11, 15).reduce((sum, ticks) => sum + Number(ticks), 0) / TICKS_PER_SECOND
}

const column = (seconds: number): string => `${seconds.toFixed(1).padStart(7)} s`

/** Call the result when the file has ended. */
export function timeFile(file: string): (() => void) | undefined {
  const target = process.env['CI_FILE_TIMES']
  if (target === undefined) return undefined
  const [start, used] = [process.uptime(), processorSeconds()]
  return () => {
    const times = `${column(process.uptime() - start)} wall ${column(processorSeconds() - used)} processor`
    appendFileSync(target, `${times}  ${path.relative('.', file)}\n`)
  }
}
