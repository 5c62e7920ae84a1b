// `insi/testing`: starts a throwaway node for the tests of an application.
import { spawn } from 'node:child_process'
import type { ChildProcess } from 'node:child_process'
import { mkdtemp, rm, writeFile } from 'node:fs/promises'
import type { Socket } from 'node:net'
import { tmpdir } from 'node:os'
import path from 'node:path'
import { fileURLToPath } from 'node:url'
import { requireKnown } from '../client/errors.ts'
import { newSecret, testInsiAt } from './test-insi.ts'
import type { Addresses, TestInsi } from './test-insi.ts'

export type { TestInsi }

export interface StartInsiOptions {
  /** More lines for its cluster.yaml, such as `entityDefaults: { disk: 1MiB }`. */
  readonly config?: string
}

const OUTPUT_CHARS_MAX = 4_096
const ANY_PORT = '127.0.0.1:0'
const NODE = `{ publicBinding: ${ANY_PORT}, privateBinding: ${ANY_PORT}, raftBinding: ${ANY_PORT}, redisBinding: ${ANY_PORT} }`

/** Starts a node on free ports, and resolves when it accepts writes. */
export async function startInsi(options: StartInsiOptions = {}): Promise<TestInsi> {
  requireKnown(options, ['config'])
  const secret = newSecret()
  const directory = await mkdtemp(path.join(tmpdir(), 'insi-testing-'))
  const config = `${options.config ?? ''}\ninstanceSecret: '${secret}'\ninsiHome: data\nnodes: { node0: ${NODE} }\n`
  await writeFile(path.join(directory, 'cluster.yaml'), config)
  const child = spawnNode(directory)
  const ended = new Promise((resolve) => child.once('close', resolve))
  const stop = async (): Promise<void> => {
    keepAlive(child, 'ref')
    child.kill('SIGKILL')
    await ended
    await rm(directory, { recursive: true, force: true })
  }
  try {
    const insi = await testInsiAt(await listening(child), secret, stop)
    keepAlive(child, 'unref')
    return insi
  } catch (error) {
    await stop()
    throw error
  }
}

function spawnNode(directory: string): ChildProcess {
  const programOf = (name: string): URL => new URL(`../bin/${name}${path.extname(import.meta.url)}`, import.meta.url)
  const preload = `${programOf('insid/throwaway').href}?directory=${encodeURIComponent(directory)}`
  const words = ['--as', 'node0', '--config', 'cluster.yaml', '--supervised']
  return spawn(process.execPath, ['--import', preload, fileURLToPath(programOf('insid')), ...words], {
    cwd: directory,
    // The test's INSI_HOME and NODE_OPTIONS must not affect the node.
    env: {},
    stdio: ['ignore', 'pipe', 'pipe', 'ipc'],
    // A signal to the tests' process group would end it before it can delete its directory.
    detached: true,
  })
}

/** Rejects with the node's output if it ends first. */
function listening(child: ChildProcess): Promise<Addresses> {
  return new Promise((resolve, reject) => {
    let output = ''
    for (const stream of [child.stdout, child.stderr]) {
      stream?.setEncoding('utf8').on('data', (text: string) => (output = (output + text).slice(-OUTPUT_CHARS_MAX)))
    }
    child.once('message', ({ node }: { readonly node: Addresses }) => resolve(node))
    child.on('error', reject).once('close', () => reject(new Error(`Insi did not start: ${output.trim()}`)))
  })
}

/** A node that was not stopped must not keep the test process from ending. */
function keepAlive(child: ChildProcess, method: 'ref' | 'unref'): void {
  for (const handle of [child, child.channel, child.stdout as Socket, child.stderr as Socket]) handle?.[method]()
}
