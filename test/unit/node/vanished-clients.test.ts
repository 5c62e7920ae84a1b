// When the socket table of Linux shows that a client has vanished. test/applications/vanished-clients drops real packets.
import { Readable } from 'node:stream'
import { setImmediate } from 'node:timers/promises'
import { hasVanished, readSilences, silencesIn } from '../../../src/node/vanished-clients.ts'
import type { Silence } from '../../../src/node/vanished-clients.ts'
import { VirtualClock } from '../../support/virtual-clock.ts'

const row = (timer: string, retransmitCount: number, probeCount: number): string =>
  `   3: 0100007F:1F90 0100007F:D2A4 01 00000009:00000000 ${timer}:000001F3 0000000${retransmitCount.toString(16).toUpperCase()} 65532        ${probeCount} 81234 2 0000000000000000 640 4 30 1 7\n`
const retransmits = (...counts: number[]): string[] => counts.map((count) => row('01', count, 0))
const probes = (...counts: number[]): string[] => counts.map((count) => row('04', 0, count))

test.each([
  ['is silent for two minutes', retransmits(6, 7, 8, 8, 9, 9, 10), true],
  ['is silent for less', retransmits(6, 7, 8, 8, 9, 9), false],
  ['responds between two outages', retransmits(6, 7, 8, 8, 5, 7, 8, 8), false],
  ['returns', retransmits(6, 7, 8, 8, 9, 9, 0), false],
  ['loses packets all the time', retransmits(1, 1, 1, 1, 2, 2, 2, 3), false],
  ['is there, but does not read', probes(0, 0, 0, 0, 0, 0, 0, 0), false],
  ['does not read, and misses one probe', probes(1, 1, 1, 1, 1, 1, 1), false],
  ['vanishes with a full buffer', probes(1, 1, 1, 1, 1, 1, 2), true],
])('a client that %s', (_name, tables, isGone) => {
  const silence = tables.reduce((before, table) => silencesIn(table, before), new Map<number, Silence>()).get(81_234)
  expect(silence !== undefined && hasVanished(silence)).toBe(isGone)
})

test.each([40_000, 200_000])('a table with %d closed connections is read slowly, but in time', async (count) => {
  const clock = new VirtualClock()
  const rows = `${row('03', 0, 0).trimEnd().padEnd(149)}\n`.repeat(count) + row('01', 6, 0)
  const reading = readSilences(Readable.from(rows.match(/.{1,65000}/gs) ?? []), new Map(), clock, 15_000)
  let silences: Map<number, Silence> | undefined
  while ((silences = await Promise.race([reading, setImmediate(undefined)])) === undefined) clock.step()
  expect([...silences.keys()]).toEqual([81_234])
  expect(clock.monotonicMs()).toBeGreaterThan(10_000)
  expect(clock.monotonicMs()).toBeLessThan(16_000)
})
