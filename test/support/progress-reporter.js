// Jest reporter that prints failures at once, and a line after each tenth of the files.
import path from 'node:path'

const LINES_MAX = 10

export default class ProgressReporter {
  #doneCount = 0

  onTestResult(test, { failureMessage }, { numTotalTestSuites }) {
    if (failureMessage) process.stderr.write(`FAIL ${path.relative('.', test.path)}\n${failureMessage}\n`)
    this.#doneCount += 1
    if (this.#doneCount % Math.ceil(numTotalTestSuites / LINES_MAX) === 0)
      process.stderr.write(`${this.#doneCount} of ${numTotalTestSuites} files done\n`)
  }
}
