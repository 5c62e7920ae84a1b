// Runs a script from k8s/ with a kubectl that the test answers, and that can fail at any one of its calls. It is a shell function, because
// the tests make thousands of calls.
import { execFile } from 'node:child_process'
import { createServer } from 'node:net'
import type { AddressInfo, Socket } from 'node:net'
import path from 'node:path'
import { ROOT } from '../../support/programs.ts'

/** `lost`: the call takes effect, but reports an error. `cut`: the same, after half of its output. `slow`: much happens before it. */
const FAULTS = ['fails', 'lost', 'cut', 'slow'] as const

export interface Answer {
  readonly code: number
  readonly stdout: string
}

export interface World {
  /** `line` is the command without the namespace, or starts with `helm`. Throws if the call is unknown or does harm. */
  answer(line: string, stdin: string): Answer | string | Promise<Answer | string>
  timePasses(): void
}

export interface Run {
  readonly code: number
  readonly output: string
  readonly calls: readonly string[]
}

interface Fault {
  readonly type: (typeof FAULTS)[number]
  readonly at: number
}

/** `sleep` only advances the shell's clock. */
const shellFunctions = (port: number): string => `
kubectl() {
  local input='' code='' out=''
  [[ "$*" != *'--filename -'* ]] || IFS= read -rd '' input || true
  exec 9<>/dev/tcp/127.0.0.1/${port}
  printf '%s\\0%s\\0' "$*" "$input" >&9
  read -r code <&9 && IFS= read -rd '' out <&9
  exec 9<&-
  printf '%s' "$out"
  return "$code"
}
helm() { kubectl helm "$@"; }
function sleep { SECONDS=$((SECONDS + 1000)); }
export -f kubectl helm sleep
exec "$@"`

export async function runScript(world: World, command: string, fault?: Fault): Promise<Run> {
  const calls: string[] = []
  const errors: unknown[] = []
  const answer = async (line: string, stdin: string): Promise<Answer> => {
    const type = calls.push(line) - 1 === fault?.at ? fault.type : null
    if (type === 'fails') return { code: 1, stdout: '' }
    if (type === 'slow') world.timePasses()
    const given = await world.answer(line, stdin)
    const { code, stdout } = typeof given === 'string' ? { code: 0, stdout: given } : given
    if (type === 'cut') return { code: 141, stdout: stdout.slice(0, stdout.length / 2) }
    return type === 'lost' ? { code: 1, stdout: '' } : { code, stdout }
  }
  const serve = async (socket: Socket, line: string, stdin: string): Promise<void> => {
    const { code, stdout } = await answer(line.replace('--namespace insi ', ''), stdin).catch((error: unknown) => {
      errors.push(error)
      return { code: 1, stdout: '' }
    })
    socket.end(`${code}\n${stdout}\0`)
  }
  const server = createServer((socket) => {
    let received = ''
    socket.on('data', (chunk) => {
      const [line = '', stdin = '', end] = (received += chunk.toString()).split('\0')
      if (end !== undefined) void serve(socket, line, stdin)
    })
  })
  await new Promise<void>((resolve) => server.listen(0, '127.0.0.1', resolve))
  const [script = '', ...words] = command.split(' ')
  const prelude = shellFunctions((server.address() as AddressInfo).port)
  const run = await new Promise<Run>((resolve) => {
    execFile('bash', ['-c', prelude, 'bash', path.join(ROOT, 'k8s', script), ...words], (error, stdout, stderr) =>
      resolve({ code: error === null ? 0 : Number(error.code ?? 1), output: stdout + stderr, calls }),
    )
  })
  server.close()
  if (errors.length > 0) {
    throw new Error(`${JSON.stringify(fault)} at ${String(calls[fault?.at ?? -1])}: ${String(errors[0])}`)
  }
  return run
}

/** Runs the script in a new world for each fault at each of its calls, and passes the results to `check`. Returns the run without a fault. */
export async function withEveryFault<Made extends World>(
  create: () => Made,
  command: string,
  check: (world: Made, run: Run) => void | Promise<void>,
): Promise<Run> {
  const first = create()
  const undisturbed = await runScript(first, command)
  await check(first, undisturbed)
  for (const [at, call] of undisturbed.calls.entries()) {
    for (const type of FAULTS) {
      // These two are the same for a call without output, and for one without effect.
      if (type === (/^(get|logs) /.test(call) ? 'lost' : call.startsWith('exec ') ? '' : 'cut')) continue
      const world = create()
      const run = await runScript(world, command, { type, at })
      try {
        await check(world, run)
      } catch (error) {
        throw new Error(`${type} at ${call}: ${String(error)}\n${run.output}`, { cause: error })
      }
    }
  }
  return undisturbed
}
