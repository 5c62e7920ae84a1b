// Jest filter that leaves out the files that passed-files-reporter.js has recorded.
const { readFileSync } = process.getBuiltinModule('node:fs')

module.exports = (files) => {
  const passed = new Set(readFileSync(process.env.CI_PASSED_FILES, { encoding: 'utf8', flag: 'a+' }).split('\n'))
  const remaining = files.filter((file) => !passed.has(file))
  // If all files have passed but their step has not, any of them can be the cause.
  const filtered = remaining.length === 0 ? files : remaining
  if (filtered.length < files.length)
    process.stderr.write(`${files.length - filtered.length} of ${files.length} files remembered\n`)
  return { filtered }
}
