// Notes in a location how far the time of a cluster is ahead of the wall clocks, so that a restore finds the time that a user means.
import { CLOCK_AHEAD_SAVE_INTERVAL_MS } from '../../base/clock-ahead.ts'
import { isDenied } from '../archive.ts'
import type { Archive } from '../archive.ts'
import { wallTimeOf } from '../catalog/excess-marks.ts'
import type { ExcessMark } from '../catalog/excess-marks.ts'
import { readExcesses, writeExcess } from '../catalog/history.ts'
import { LOG_FOLDER, listLog } from '../catalog/log-catalog.ts'
import type { LogPage } from '../formats/log-page.ts'

/** The excess can differ by this much from what the last mark predicts. */
const TOLERANCE_MS = 50
/** A smaller difference comes from drift, and not from a corrected clock or a stopped cluster. */
const JUMP_MS_MIN = 250

type Page = Pick<LogPage, 'excessMs' | 'through' | 'timeMs'>

const unlessDenied = (error: unknown) => (isDenied(error) ? [] : Promise.reject(error))

export class ExcessRecorder {
  marks: ExcessMark[] | undefined
  readonly cluster: string
  readonly #archive: Archive
  /** The last page that the marks are known to be right for, or at first the end of the archive. */
  #last: Page | undefined

  constructor(archive: Archive, cluster: string, end: Page | undefined) {
    this.#archive = archive
    this.cluster = cluster
    this.#last = end
  }

  /** Call this before the pages are stored. */
  async note(pages: readonly Page[]): Promise<void> {
    for (const { excessMs, through, timeMs } of pages) {
      if (excessMs === undefined || timeMs <= (this.#last?.timeMs ?? 0)) continue
      const marks = (this.marks ??= await readExcesses(this.#archive, this.cluster).catch(unlessDenied))
      const page = { excessMs, through, timeMs }
      const riseMs = wallTimeOf(marks, page) - (timeMs - excessMs)
      if (Math.abs(riseMs) > TOLERANCE_MS) {
        const knownMs = await this.#knownUntilMs(page, riseMs, pages)
        const mark = { ...page, cluster: this.cluster, knownUntilMs: Math.min(knownMs, timeMs - excessMs) }
        await writeExcess(this.#archive, mark).catch(unlessDenied)
        this.marks = [...marks, mark]
      }
      this.#last = page
    }
  }

  async #knownUntilMs(page: Page, riseMs: number, pages: readonly Page[]): Promise<number> {
    if (Math.abs(riseMs) < JUMP_MS_MIN) return Infinity
    const sinceMs = this.marks?.at(-1)?.timeMs ?? 0
    if (riseMs < 0) {
      // The cluster was stopped, and has repeated the time since its last command.
      const timeMs = Math.max(sinceMs, (this.#last?.timeMs ?? 0) - CLOCK_AHEAD_SAVE_INTERVAL_MS)
      return wallTimeOf(this.marks, { ...page, timeMs })
    }
    // The clocks have been wrong since the times in the log jumped ahead.
    const stored = await listLog(this.#archive.folder(LOG_FOLDER), `${this.cluster}-`)
    const all = [...stored, ...pages, ...(this.marks ?? [])]
      .filter(({ timeMs }) => timeMs > 0 && sinceMs <= timeMs && timeMs <= page.timeMs)
      .sort((a, b) => a.timeMs - b.timeMs)
    const before = all.findLast(({ timeMs }, at) => (all[at + 1]?.timeMs ?? 0) - timeMs >= riseMs - TOLERANCE_MS)
    if (before !== undefined) return wallTimeOf(this.marks, before)
    // Without an earlier report, the whole log may have had the excess.
    return sinceMs === 0 && this.#last?.excessMs === undefined ? 0 : Infinity
  }
}
