// The status of a scrubber that has not checked anything yet.
import type { ScrubStatus } from '../../../src/services/maintenance/scrubber.ts'

const status: ScrubStatus = {
  part: 'waiting',
  checkedFileCount: 0,
  fileCount: 0,
  completedAtMs: null,
  lostValueCount: 0,
  checkedBytes: { files: 0, records: 0 },
}

export const idleScrubber = { status }
