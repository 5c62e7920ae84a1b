// Controls a headless Chromium through the DevTools protocol.
import { spawn } from 'node:child_process'
import type { ChildProcess } from 'node:child_process'
import { mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import path from 'node:path'
import { WebSocket } from 'ws'
import { eventually } from '../support/eventually.ts'

/** Windows virtual key codes. */
const KEYS: Readonly<Record<string, number>> = { Backspace: 8, Tab: 9, Enter: 13, Escape: 27, End: 35, ArrowDown: 40 }

interface Message {
  readonly id?: number
  readonly method?: string
  readonly sessionId?: string
  readonly params?: Record<string, unknown>
  readonly result?: Record<string, unknown>
  readonly error?: { readonly message: string }
}

/** A tab. */
export interface Page {
  /** What the page has printed with console.log. */
  readonly printed: string[]
  /** Runs JavaScript in the page, as the body of an async function, and returns its result. */
  run(body: string): Promise<unknown>
  resize(widthPx: number, heightPx?: number): Promise<void>
  /** Switches between the light and the dark colors. */
  prefer(colors: 'light' | 'dark'): Promise<void>
  /** Types into the focused element, like a user. */
  type(text: string): Promise<void>
  /** Presses a key, such as `Enter`. */
  pressKey(key: string): Promise<void>
  /** A picture of the visible part of the page, as a PNG. */
  picture(): Promise<Buffer>
}

export class Chromium {
  readonly #child: ChildProcess
  readonly #socket: WebSocket
  readonly #profile: string
  readonly #waiting = new Map<number, (message: Message) => void>()
  readonly #printed = new Map<string, string[]>()
  #nextId = 1
  /** Has the cookies and the tabs. */
  #context: string | undefined

  private constructor(child: ChildProcess, socket: WebSocket, profile: string) {
    this.#child = child
    this.#socket = socket
    this.#profile = profile
    socket.on('message', (frame: Buffer) => this.#receive(JSON.parse(String(frame)) as Message))
  }

  /** Starts the program in the environment variable CHROMIUM. */
  static async start(...flags: readonly string[]): Promise<Chromium> {
    const program = process.env['CHROMIUM']
    if (program === undefined) throw new Error('set CHROMIUM to the path of Chromium')
    const profile = await mkdtemp(path.join(tmpdir(), 'insi-chromium-'))
    const child = spawn(
      program,
      [
        '--headless',
        '--no-sandbox',
        '--disable-gpu',
        '--remote-debugging-port=0',
        `--user-data-dir=${profile}`,
        ...flags,
      ],
      { stdio: ['ignore', 'ignore', 'pipe'], env: {} },
    )
    let stderr = ''
    child.stderr.on('data', (chunk: Buffer) => (stderr += String(chunk)))
    const url = await eventually('Chromium listens', () => /listening on (ws:\S+)/.exec(stderr)?.[1])
    const socket = new WebSocket(url)
    await new Promise((resolve, reject) => socket.once('open', resolve).once('error', reject))
    return new Chromium(child, socket, profile)
  }

  /** Closes all tabs and forgets all sessions, like a new browser, but much faster. */
  async forget(): Promise<void> {
    const browserContextId = this.#context
    if (browserContextId !== undefined) await this.#send('Target.disposeBrowserContext', { browserContextId })
    this.#context = String((await this.#send('Target.createBrowserContext', {}))['browserContextId'])
  }

  /** Opens a URL in a new tab. */
  async open(url: string): Promise<Page> {
    const { targetId } = await this.#send('Target.createTarget', { url, browserContextId: this.#context })
    const { sessionId } = await this.#send('Target.attachToTarget', { targetId, flatten: true })
    const session = String(sessionId)
    const printed: string[] = []
    this.#printed.set(session, printed)
    await this.#send('Runtime.enable', {}, session)
    const run = async (body: string): Promise<unknown> => {
      const expression = `(async () => {${body}\n})()`
      const options = { expression, awaitPromise: true, returnByValue: true }
      const { result, exceptionDetails } = await this.#send('Runtime.evaluate', options, session)
      if (exceptionDetails !== undefined) throw new Error(JSON.stringify(exceptionDetails))
      return (result as { value?: unknown }).value
    }
    await eventually('the page is loaded', async () =>
      (await run('return location.origin')) === new URL(url).origin ? true : undefined,
    )
    const send = async (method: string, params: object): Promise<Record<string, unknown>> =>
      this.#send(method, params, session)
    return {
      printed,
      run,
      resize: async (width, height = 900) => {
        await send('Emulation.setDeviceMetricsOverride', { width, height, deviceScaleFactor: 1, mobile: false })
      },
      prefer: async (value) => {
        await send('Emulation.setEmulatedMedia', { features: [{ name: 'prefers-color-scheme', value }] })
      },
      type: async (text) => void (await send('Input.insertText', { text })),
      pressKey: async (key) => {
        const text = key === 'Enter' ? '\r' : undefined
        await send('Input.dispatchKeyEvent', {
          type: 'keyDown',
          key,
          code: key,
          text,
          windowsVirtualKeyCode: KEYS[key],
        })
        await send('Input.dispatchKeyEvent', { type: 'keyUp', key, code: key, windowsVirtualKeyCode: KEYS[key] })
      },
      picture: async () => Buffer.from(String((await send('Page.captureScreenshot', {}))['data']), 'base64'),
    }
  }

  async stop(): Promise<void> {
    const ended = new Promise((resolve) => this.#child.once('close', resolve))
    this.#socket.send(JSON.stringify({ id: 0, method: 'Browser.close' }))
    await ended
    this.#socket.terminate()
    await rm(this.#profile, { recursive: true, force: true, maxRetries: 5, retryDelay: 100 })
  }

  #send(method: string, params: object, sessionId?: string): Promise<Record<string, unknown>> {
    const id = this.#nextId++
    this.#socket.send(JSON.stringify({ id, method, params, sessionId }))
    return new Promise((resolve, reject) => {
      this.#waiting.set(id, ({ error, result = {} }) => {
        if (error === undefined) resolve(result)
        else reject(new Error(`${method}: ${error.message}`))
      })
    })
  }

  #receive(message: Message): void {
    if (message.id !== undefined) {
      this.#waiting.get(message.id)?.(message)
      this.#waiting.delete(message.id)
    } else if (message.method === 'Runtime.consoleAPICalled') {
      const values = message.params?.['args'] as readonly { value?: unknown; preview?: unknown; description?: string }[]
      const text = values.map(({ value, description, preview }) => JSON.stringify(value ?? preview ?? description))
      this.#printed.get(message.sessionId ?? '')?.push(text.join(' '))
    }
  }
}
