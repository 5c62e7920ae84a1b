// Jest reporter that records which files pass and fail, so that `.ci/run` can resume, and can repeat a failure. See chosen-files.cjs.
// There, it also fails a run that has ended early or has skipped all tests, for which Jest can exit with 0.
import { spawnSync } from 'node:child_process'
import { appendFileSync } from 'node:fs'

const { CI_FAILED_FILES, CI_PASSED_FILES, CI_TIER, CI_TREE } = process.env

function gitPrints(expected, ...words) {
  const { status, stdout } = spawnSync('git', ['--no-optional-locks', ...words], { encoding: 'utf8' })
  return status === 0 && stdout.trim() === expected
}

export default class FileResultsReporter {
  #isRecording = CI_PASSED_FILES !== undefined
  #failedFiles = ''
  #problem = 'Jest has ended before its last file.'

  onRunStart() {
    if (CI_TIER === undefined) return
    process.once('exit', () => {
      if (this.#problem === '') return
      process.stderr.write(`${this.#problem}\n`)
      process.exitCode ||= 1
    })
  }

  onTestResult(test, { numFailingTests, numPendingTests, testExecError }) {
    if (numFailingTests > 0 || testExecError) this.#failedFiles += `${test.path}\n`
    // Workers keep the modules that they have loaded, so undoing a change does not help.
    this.#isRecording &&=
      gitPrints('', 'status', '--porcelain', '--untracked-files=normal') &&
      gitPrints(CI_TREE, 'rev-parse', 'HEAD^{tree}')
    if (this.#isRecording && numFailingTests + numPendingTests === 0 && !testExecError)
      appendFileSync(CI_PASSED_FILES, `${test.path}\n`)
  }

  onRunComplete(_, { numFailedTests, numPassedTests }) {
    this.#problem = numFailedTests + numPassedTests === 0 ? 'No test has run.' : ''
    // Not earlier, because repeating these files cannot make up for those that have not run.
    if (CI_FAILED_FILES !== undefined) appendFileSync(CI_FAILED_FILES, this.#failedFiles)
  }
}
