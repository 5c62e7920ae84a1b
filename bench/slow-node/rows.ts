// The rows of `--slow-node`.
import type { Delays, Disks } from '../distance/simulation.ts'
import { allDelayed, backups, busyWith, delayed, fill, snapshot, starved } from './faults.ts'
import { cachePause, collections, latencies, type Measure } from './measures.ts'

export interface Row {
  /** A name with "follower" is about one, and all others are about the leader. */
  readonly name: string
  readonly measure: Measure
  /** The largest figure that is good enough. Without one, the leader and the term must stay, and no node may be blamed. */
  readonly goal?: number
  readonly hasEtcd?: boolean
  readonly disks?: Disks
  /** The node has these from its start. */
  readonly delays?: Delays
  /** Who runs the latest release instead of this checkout. */
  readonly released?: 'the node' | 'the others'
}

const slow = (name: string, measure: Measure): Row => ({ name: `slow: ${name}`, measure, goal: 2, hasEtcd: true })
const harmless = (name: string, measure = latencies()): Row => ({ name: `harmless: ${name}`, measure })

export const ROWS: readonly Row[] = [
  ...[100, 300, 800].map((fixedMs) => slow(`leader syncs ${fixedMs} ms`, latencies(delayed({ fixedMs })))),
  slow('leader round trips 200 ms', latencies(delayed({ roundTripMs: 200 }))),
  // A cache write waits for up to two round trips. Only the longer ones exceed the cache's own limit.
  ...[100, 200].map((roundTripMs) =>
    slow(`follower round trips ${roundTripMs} ms`, latencies(delayed({ roundTripMs }), ['cache set'])),
  ),
  slow('leader starved', latencies(starved)),
  slow('follower starved', latencies(starved)),
  { name: 'cache pause: the leader stops after a follower was slow', measure: cachePause, goal: 1 },
  { name: 'collections: all syncs around 20 ms', measure: collections, goal: 1.5, disks: 'slow disks' },
  { ...harmless('no fault'), hasEtcd: true },
  { ...harmless('all disks 300 ms', latencies(allDelayed({ fixedMs: 300 }))), hasEtcd: true },
  { ...harmless('all disks around 100 ms', latencies(allDelayed({ varyingMs: 100 }))), hasEtcd: true },
  { ...harmless('one sync of the leader stalls', latencies(delayed({ stallMs: 1_000 }))), hasEtcd: true },
  { ...harmless('one sync of a follower stalls', latencies(delayed({ stallMs: 1_000 }))), hasEtcd: true },
  harmless('busy leader, small values', latencies(busyWith('2,048 HTTP writers'))),
  harmless('busy leader, large values', latencies(busyWith('1 MiB, 50 Redis connections'))),
  harmless('backups from the leader', async (scene) => {
    await fill(scene.insi.target, 25_000, 2_000)
    return latencies(backups)(scene)
  }),
  harmless('snapshot for a follower', latencies(snapshot)),
  ...[70, 200].map((roundTripMs) => ({
    ...harmless(`always distant follower, ${roundTripMs} ms`),
    delays: { roundTripMs },
  })),
  { ...harmless('mixed releases, one old follower'), released: 'the node' },
  { ...harmless('mixed releases, one new follower'), released: 'the others' },
]
