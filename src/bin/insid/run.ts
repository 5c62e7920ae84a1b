// Runs insid and ends the process with its exit code.
import { enlargeThreadPool, processEnvironment } from '../../config/environment.ts'
import { exit, respectNohup } from '../hangup.ts'

export async function runInsid(words: readonly string[]): Promise<never> {
  enlargeThreadPool()
  respectNohup()
  if (words[0] === 'healthcheck') {
    for (const stream of [process.stdout, process.stderr]) stream.on('error', () => {})
    const { quickHealthcheck } = await import('./quick-healthcheck.ts')
    const code = await quickHealthcheck(words.slice(1), processEnvironment())
    if (code !== null) return exit(code)
  }
  // Until the node is running, a stop signal ends the process immediately. After that, stopRequested() handles it. A command, such as
  // verify-backup, must not look successful then.
  const isCommand = /^[a-z]/.test(words[0] ?? '')
  if (!isCommand) for (const signal of ['SIGTERM', 'SIGINT']) process.on(signal, () => exit(0))
  const program = await import('./main.ts')
  program.shareLookups(2)
  return program.exit(await program.main(words))
}
