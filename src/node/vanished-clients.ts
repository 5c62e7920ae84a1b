// Closes the connections of clients that no longer acknowledge packets. TCP sends no keepalive probes while it retransmits, such as a
// heartbeat or an event, and gives up only after 15 minutes. Node.js cannot set TCP_USER_TIMEOUT, so this reads the socket tables of Linux.
import { createReadStream, fstatSync } from 'node:fs'
import type { Server, Socket } from 'node:net'
import type { Clock, Timer } from '../base/clock.ts'

const TABLES = ['/proc/net/tcp', '/proc/net/tcp6']
const CHECK_INTERVAL_MS = 20_000
/** The tables also list recently closed connections. After an overload, reading them at once would take a core for half a second. */
const READ_BYTES_PER_MS = 500
/** The rest is then read at once, so that no check is skipped. */
const SLOW_READ_MS_MAX = 17_000
/** A client has vanished if it was silent in this many checks in a row, which span two minutes. */
const SILENT_CHECKS_MIN = 7
/** A poor network loses a few packets in a row. Probes go to a client whose buffer is full, and can be two minutes apart. */
const RETRANSMITS_MIN = 4
const PROBES_MIN = 2

/** A socket whose timer is for a retransmission (01) or a probe (04), with its two counts and its inode. */
const WAITING_ROW = / 0[14]:\w+ (\w{8}) +\d+ +(\d+) (\d+) /g

/** The kernel resets both of its counts when the client responds. */
export interface Silence {
  readonly retransmitCount: number
  readonly probeCount: number
  readonly checkCount: number
}

/** The sockets in `rows` that have unanswered packets, by inode. `before` is the result of the previous check. */
export function silencesIn(rows: string, before: ReadonlyMap<number, Silence>): Map<number, Silence> {
  const silences = new Map<number, Silence>()
  for (const [, retransmits = '', probes, inode] of rows.matchAll(WAITING_ROW)) {
    const [retransmitCount, probeCount] = [Number.parseInt(retransmits, 16), Number(probes)]
    if (retransmitCount + probeCount === 0) continue
    const last = before.get(Number(inode))
    const isSame = last !== undefined && retransmitCount >= last.retransmitCount && probeCount >= last.probeCount
    silences.set(Number(inode), { retransmitCount, probeCount, checkCount: isSame ? last.checkCount + 1 : 1 })
  }
  return silences
}

export function hasVanished({ checkCount, probeCount, retransmitCount }: Silence): boolean {
  return checkCount >= SILENT_CHECKS_MIN && (retransmitCount >= RETRANSMITS_MIN || probeCount >= PROBES_MIN)
}

/** Watches the connections that `servers` accept from now on. */
export function closeVanishedClients(servers: readonly Server[], clock: Clock): Timer {
  const sockets = new Set<Socket>()
  function forget(this: Socket): void {
    sockets.delete(this)
  }
  for (const server of servers) server.on('connection', (socket) => sockets.add(socket.on('close', forget)))
  let silences = new Map<number, Silence>()
  let isChecking = false
  const check = async (): Promise<void> => {
    if (isChecking || sockets.size === 0) return
    isChecking = true
    const untilMs = clock.monotonicMs() + SLOW_READ_MS_MAX
    const found: [number, Silence][][] = []
    for (const table of TABLES)
      found.push([...(await readSilences(createReadStream(table, 'latin1'), silences, clock, untilMs))])
    silences = new Map(found.flat())
    isChecking = false
    if (!silences.values().some(hasVanished)) return
    for (const socket of sockets) {
      const silence = silences.get(inodeOf(socket))
      if (silence !== undefined && hasVanished(silence)) socket.destroy()
    }
  }
  return clock.every(CHECK_INTERVAL_MS, () => void check(), { unref: true })
}

/** Reads a table in parts, because it also lists the sockets of other processes. Pauses between them until `untilMs`. */
export async function readSilences(
  table: AsyncIterable<string>,
  before: ReadonlyMap<number, Silence>,
  clock: Clock,
  untilMs: number,
): Promise<Map<number, Silence>> {
  const silences = new Map<number, Silence>()
  let rows = ''
  try {
    for await (const part of table) {
      rows = rows.slice(rows.lastIndexOf('\n') + 1) + part
      for (const [inode, silence] of silencesIn(rows, before)) silences.set(inode, silence)
      if (clock.monotonicMs() >= untilMs) continue
      await new Promise<void>((resolve) => clock.after(part.length / READ_BYTES_PER_MS, resolve, { unref: true }))
    }
  } catch {
    // Without a table, TCP's own timeout applies.
  }
  return silences
}

/** -1 if the socket is closed. */
function inodeOf(socket: Socket): number {
  const { _handle: handle } = socket as unknown as { readonly _handle: { readonly fd: number } | null }
  return handle === null || handle.fd < 0 ? -1 : fstatSync(handle.fd).ino
}
