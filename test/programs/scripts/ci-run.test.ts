// Runs .ci/run in a small repository, with stand-ins for the tools. Only the step `long` starts the real Jest.
import { execFileSync, spawn } from 'node:child_process'
import { once } from 'node:events'
import {
  appendFileSync,
  cpSync,
  globSync,
  mkdirSync,
  mkdtempSync,
  readFileSync,
  rmSync,
  symlinkSync,
  writeFileSync,
} from 'node:fs'
import { tmpdir } from 'node:os'
import path from 'node:path'
import { text } from 'node:stream/consumers'
import { ROOT } from '../../support/programs.ts'

/** Notes that a script or test file has run, and runs the commands in the variable ON_NAME. */
const VISIT = 'echo "$1" >> ../visited; eval "$(printenv "ON_$1")"'
const NPM = `[ "$1" != run ] || shift
  [ "$1" = test:long ] || exec visit "$1"
  shift 2; exec '${process.execPath}' '${ROOT}/node_modules/jest/bin/jest.js' --runInBand "$@"`
const JEST_CONFIG = `import base from '${ROOT}/jest.config.js'
  export default { ...base, testMatch: ['**/*.test.js'], setupFilesAfterEnv: [], cache: false, cacheDirectory: '../cache' }`
const CTRL_C = 'kill -INT 0'

let home: string
const inCheckout = (file = ''): string => path.join(home, 'checkout', file)
const environment = () => ({ HOME: home, PATH: `${home}:${process.env['PATH']}` })

function commit(): void {
  const script = 'git init -q && git add . && git -c user.name=a -c user.email=a@example.org commit -qm change'
  execFileSync('sh', ['-c', script], { cwd: inCheckout(), env: environment() })
}

beforeEach(() => {
  home = mkdtempSync(path.join(tmpdir(), 'insi-ci-'))
  for (const [name, script] of Object.entries({ visit: VISIT, npm: NPM, docker: 'exit 1' }))
    writeFileSync(path.join(home, name), `#!/bin/sh\n${script}\n`, { mode: 0o755 })
  mkdirSync(inCheckout('test'), { recursive: true })
  for (const file of ['.ci/run', '.ci/tiers', '.gitignore', 'package.json'])
    cpSync(path.join(ROOT, file), inCheckout(file))
  symlinkSync(path.join(ROOT, 'test/support'), inCheckout('test/support'))
  writeFileSync(inCheckout('jest.config.js'), JEST_CONFIG)
  for (const [at, name] of ['a', 'b', 'c'].entries()) {
    const code = `test('${name}', () => void process.getBuiltinModule('child_process').execSync('visit ${name}'))`
    // Jest starts with the largest file.
    writeFileSync(inCheckout(`${name}.test.js`), code.padEnd(200 - at))
  }
  commit()
})
afterEach(() => rmSync(home, { recursive: true }))

async function run(line: string, variables: Record<string, string> = {}) {
  writeFileSync(path.join(home, 'visited'), '')
  // It gets its own process group, so that CTRL_C reaches nothing else.
  const child = spawn(inCheckout('.ci/run'), line.match(/\S+/g) ?? [], {
    detached: true,
    env: { ...environment(), ...variables },
  })
  const [output] = await Promise.all([text(child.stdout), once(child, 'exit')])
  const rows = output.matchAll(/^(?!total)[\w.]+ +\d+ s +\d+ s {2}(.*)/gm)
  return {
    code: child.exitCode,
    output,
    visited: readFileSync(path.join(home, 'visited'), 'utf8').trim().replaceAll('\n', ' '),
    results: Array.from(rows, ([, result]) => result),
    last: output.split('\n').at(-2),
  }
}

test('--release continues after a failure, and after an interruption runs only what has not passed', async () => {
  const line = '--release lint test long sim'
  expect(await run(line, { ON_lint: 'false', ON_b: 'false', ON_c: CTRL_C })).toMatchObject({
    code: 1,
    visited: 'lint test a b c',
    results: ['FAILED, see build/ci/lint.log', 'ok', 'interrupted', 'COULD NOT RUN: interrupted'],
  })
  expect(await run(line)).toMatchObject({
    code: 0,
    visited: 'lint b c sim',
    results: ['ok', 'remembered', 'ok (1 of 3 files remembered)', 'ok'],
    last: '6 passed, 0 failed',
  })
  expect(await run(line)).toMatchObject({ code: 0, visited: '' })
})

test('a pass counts only for the same clean tree and the same cases', async () => {
  const visited = async (variables = {}): Promise<string> => (await run('--all install sim', variables)).visited
  expect([await visited({ SIM_SEEDS: '1' }), await visited(), await visited()]).toEqual(['ci sim', 'ci sim', 'ci'])
  writeFileSync(inCheckout('new'), '')
  expect([await visited(), await visited()]).toEqual(['ci sim', 'ci sim'])
  commit()
  expect([await visited(), await visited()]).toEqual(['ci sim', 'ci'])
})

test('a pass does not count if `install` has last built another tree', async () => {
  await run('install')
  writeFileSync(inCheckout('new'), '')
  commit()
  await run('--all sim')
  expect(await run('--all install sim')).toMatchObject({ visited: 'ci sim' })
})

test('what passes after the tree has changed is not remembered', async () => {
  await run('--release long sim', { ON_b: 'touch new' })
  rmSync(inCheckout('new'))
  expect(await run('--release long sim')).toMatchObject({ visited: 'b c sim' })
})

test('--all names missing prerequisites first, and fails if anything was left out', async () => {
  expect(await run('--all lint image sim', { ON_lint: 'echo Left out: a part' })).toMatchObject({
    code: 1,
    output: expect.stringMatching(/^image cannot run here. It needs a Docker engine/),
    results: ['Left out: a part', 'COULD NOT RUN: needs a Docker engine', 'ok'],
    last: '1 passed, 2 failed',
  })
  expect(await run('--all install lint', { ON_ci: 'false' })).toMatchObject({ code: 1, visited: 'ci' })
})

/** Adds stand-ins for a cluster of kind with this version of Kubernetes, and returns the variables that choose it. */
function kindWith(version: string): Record<string, string> {
  const script = `case "$*" in *" -") cat >/dev/null;; */version) echo '  "gitVersion": "v${version}",'; esac`
  for (const name of ['docker', 'kind', 'kubectl', 'helm', 'minio', 'promtool'])
    writeFileSync(path.join(home, name), `#!/bin/sh\n${script}`, { mode: 0o755 })
  cpSync(path.join(ROOT, 'test/container/prometheus.Dockerfile'), inCheckout('test/container/prometheus.Dockerfile'))
  writeFileSync(inCheckout('.ci/latest-release'), 'HEAD')
  return { KIND_CLUSTER_NAME: 'insi', INSI_HELM_4: path.join(home, 'helm') }
}

test('Kubernetes does not start unasked, and the files that cannot run on kind count as left out', async () => {
  const unasked = expect.stringMatching(/^Left out: .*INSI_KUBE_PROGRAMS/)
  const onKind = kindWith('1.37.0')
  expect(await run('--release kube', onKind)).toMatchObject({
    code: 1,
    visited: 'test:kube',
    results: [expect.stringMatching(/^Left out: what cannot run on kind: .*gitops/)],
  })
  expect(await run('kube', onKind)).toMatchObject({ code: 0, results: ['ok'] })
  expect(await run('kube machines')).toMatchObject({ visited: '', results: [unasked, unasked] })
})

test('`kube_older` runs the rollouts at night, and only on Kubernetes 1.34', async () => {
  expect((await run('--list --all')).output).toContain('kube_older')
  expect((await run('--list --release')).output).not.toContain('kube_older')
  expect(await run('kube_older', kindWith('1.37.0'))).toMatchObject({
    visited: '',
    results: ['Left out: Kubernetes 1.34, because the cluster has 1.37.0.'],
  })
  expect(await run('kube_older', { INSI_KUBE_PROGRAMS: home })).toMatchObject({
    results: [expect.stringMatching(/^Left out: .*INSI_KUBE_OLDER_PROGRAMS/)],
  })
  writeFileSync(path.join(home, 'npm'), '#!/bin/sh\necho "$CI_TIER $INSI_KUBE_SUITE $4"')
  expect(await run('kube_older', kindWith('1.34.11'))).toMatchObject({
    output: expect.stringContaining('Kubernetes 1.34.11\nall whole kube/(bad-rollouts|install|stuck-node|upgrade)'),
    results: ['ok'],
  })
})

test('the first tier stops at the first failure, remembers nothing, and keeps the times of files', async () => {
  await run('--all lint')
  expect(await run('lint test image long sim', { ON_b: 'false' })).toMatchObject({
    code: 1,
    output: expect.stringContaining('FAIL b.test.js\n  ● b'),
    visited: 'lint test a b c b',
    results: ['ok', 'ok', expect.stringMatching(/^Left out/), 'FAILED, see build/ci/long.log'],
    last: '4 passed, 2 failed',
  })
  expect(readFileSync(inCheckout('build/ci/long.times'), 'utf8')).toMatch(
    /^( +[\d.]+ s wall +[\d.]+ s processor {2}[abc]\.test\.js\n){4}$/,
  )
  expect(await run('--all test')).toMatchObject({ visited: 'test' })
})

test('a file that fails and then passes alone is named, and only the first tier passes with it', async () => {
  const failsOnce = { ON_b: 'test "$(grep -c b ../visited)" = 2' }
  expect(await run('long', failsOnce)).toMatchObject({
    code: 0,
    visited: 'a b c b',
    results: ['ok (Flaky: b.test.js)'],
  })
  const results = ['FAILED, see build/ci/long.log (Flaky: b.test.js)']
  expect(await run('--release long', failsOnce)).toMatchObject({ code: 1, results })
  expect(await run('--release long')).toMatchObject({ code: 0, visited: 'b' })
})

test.each([
  ['exits with 0', 'process.exit(0)', 'true'],
  ['is killed after a flaky file', 'process.kill(process.pid, "SIGKILL")', 'test "$(grep -c a ../visited)" = 2'],
])('a step fails if Jest %s before the last file', async (_, code, ON_a) => {
  writeFileSync(inCheckout('b.test.js'), `test('b', () => ${code})`.padEnd(199))
  expect(await run('long', { ON_a })).toMatchObject({ code: 1, results: ['FAILED, see build/ci/long.log'] })
})

test('a step fails if Jest has skipped all tests', async () => {
  writeFileSync(inCheckout('jest.config.js'), JEST_CONFIG.replace('cache:', "testNamePattern: 'renamed', cache:"))
  expect(await run('long')).toMatchObject({ code: 1, visited: '', output: expect.stringContaining('No test has run') })
})

test.each(['SAMPLE', 'ALL_CASES'])('a pass does not count after %s is set', async (name) => {
  await run('--release sim')
  expect(await run('--release sim', { [name]: '1' })).toMatchObject({ code: 0, visited: 'sim' })
})

test('a pass counts for another commit with the same tree', async () => {
  await run('--release sim')
  const amend = '-c user.name=a -c user.email=a@example.org commit --amend -qm other'
  execFileSync('git', amend.split(' '), { cwd: inCheckout(), env: environment() })
  expect(await run('--release sim')).toMatchObject({ results: ['remembered'] })
})

test('the table says so if it is unknown which test files have changed', async () => {
  expect((await run('lint', { CI_BASE: 'mian' })).output).toMatch(/^total .*\nCI_BASE=mian is not a commit/m)
  // GitHub sends this for a new branch or tag.
  expect((await run('lint', { CI_BASE: '0'.repeat(40) })).output).not.toContain('CI_BASE')
})

test('each tier has its files and those that have changed, and --all splits a long step', async () => {
  writeFileSync(inCheckout('.ci/tiers'), '# b\nrelease b\\.test\nall     [bc]\\.test\n')
  commit()
  const visited = async (line: string, variables = {}) => (await run(line, variables)).visited
  expect([await visited('long'), await visited('--release long')]).toEqual(['a', 'a b'])
  expect(await run('--all long')).toMatchObject({ visited: 'a c b', results: ['ok', 'ok'] })
  appendFileSync(inCheckout('c.test.js'), ';')
  expect(await visited('long')).toBe('a c')
  commit()
  expect(await visited('long')).toBe('a c')
  writeFileSync(inCheckout('new'), '')
  commit()
  expect([await visited('long'), await visited('long', { CI_BASE: 'HEAD~2' })]).toEqual(['a', 'a c'])
})

test('the first tier has a step of another one only if its files have changed', async () => {
  const steps = async (line: string) => (await run(`--list ${line}`)).output.trim().split(' ')
  expect(await steps('')).not.toContain('machines')
  expect(await steps('--release')).toEqual(expect.arrayContaining([...(await steps('')), 'machines', 'speed']))
  mkdirSync(inCheckout('test/machines'))
  writeFileSync(inCheckout('test/machines/new.test.ts'), '')
  expect(await steps('')).toContain('machines')
})

test('each line in .ci/tiers decides about some file', () => {
  const lines = readFileSync(path.join(ROOT, '.ci/tiers'), 'utf8').match(/(?<=^\w+ +)\S+$/gm) ?? []
  const files = globSync('test/**/*.test.ts', { cwd: ROOT })
  const used = new Set(files.map((file) => lines.find((line) => new RegExp(line).test(file))))
  expect(lines.filter((line) => !used.has(line))).toEqual([])
})

describe('the first tier', () => {
  const TOOLS =
    'shellcheck actionlint helm valkey-server redis-cli make node sidekiq minio tinyproxy chromium prometheus'
  /** The step `s3` runs the commands in ON_waiting. */
  const QUICK_NPM = `echo 'Tests: 1 passed'; case $2 in lint) visit lint;; test:s3) visit waiting;; esac`
  const until = (condition: string): string => `timeout 60 sh -c 'until ${condition}; do sleep 0.05; done'`
  const meet = (other: string): string => until(`grep -q ${other} ../visited`)

  beforeEach(() => {
    for (const name of TOOLS.split(' ')) writeFileSync(path.join(home, name), '#!/bin/sh', { mode: 0o755 })
    writeFileSync(path.join(home, 'npm'), `#!/bin/sh\n${QUICK_NPM}`)
    // Otherwise, it would install nginx.
    writeFileSync(
      inCheckout('.ci/run'),
      readFileSync(inCheckout('.ci/run'), 'utf8').replaceAll('/usr/sbin/nginx', 'sh'),
    )
  })

  test('runs every step, and works while others wait', async () => {
    const steps = (await run('--list')).output.trim().split(' ')
    const ran = await run('', { ON_lint: meet('waiting'), ON_waiting: meet('lint') })
    expect(ran).toMatchObject({ code: 0, last: expect.stringMatching(/^\d+ passed, 0 failed$/) })
    expect(ran.output.match(/(?<=^== )\w+$/gm)?.toSorted()).toEqual(steps.toSorted())
    expect(ran.results).toHaveLength(steps.length)
  })

  test.each([
    ['lint', 'waiting'],
    ['waiting', 'lint'],
  ])('starts no step after a failure in %s', async (failing, other) => {
    const ran = await run('', {
      [`ON_${failing}`]: `${meet(other)}; false`,
      [`ON_${other}`]: until('grep -q FAILED build/ci/results.*'),
    })
    expect(ran).toMatchObject({ code: 1, last: expect.stringMatching(/ 1 failed$/) })
    expect(ran.output).not.toMatch(/== (shell|queues|valkey)/)
  })

  test('ends both running steps at Ctrl-C', async () => {
    const ran = await run('', {
      ON_lint: until('false').replace('60', '--foreground 60'),
      ON_waiting: `${meet('lint')}; ${CTRL_C}`,
    })
    expect(ran.code).not.toBe(0)
    expect(ran.output).not.toMatch(/== (lint has ended|queues|long)/)
  })
})
