// Who decides whether the cluster accepts more data, and who learns about the decision.
import { must } from '../../../../src/base/assert.ts'
import { silentLog } from '../../../../src/base/log.ts'
import type { PeerMessageOf } from '../../../../src/replication/peer-messages.ts'
import { DiskRooms } from '../../../../src/replication/reports/disk-rooms.ts'
import type { DiskRoom } from '../../../../src/storage/disk-space.ts'

const TICK_MS = 1_000

/** Members whose disks have the given amount of space. Their messages arrive immediately. */
class Group {
  leader = 0
  readonly rooms: DiskRoom[]
  readonly away = new Set<number>()
  readonly spent = new Set<number>()
  readonly copying = new Set<number>()
  readonly members: readonly DiskRooms[]
  #nowMs = 0

  constructor(rooms: readonly DiskRoom[]) {
    this.rooms = [...rooms]
    this.members = rooms.map((_, self) => this.#member(self))
  }

  /** All available members report once. */
  tick(): void {
    this.#nowMs += TICK_MS
    for (const [at, member] of this.members.entries()) if (!this.away.has(at)) member.tick(this.#nowMs)
  }

  get full(): boolean[] {
    return this.members.map((member) => member.isClusterFull)
  }

  get refused(): string {
    return must(this.members[this.leader], 'it exists').refused
  }

  #member(self: number): DiskRooms {
    const roomNow = (): DiskRoom => must(this.rooms[self], 'it exists')
    const send = (to: number, message: PeerMessageOf<'DiskRoomReport'>): void => {
      if (to !== self && !this.away.has(to)) this.members[to]?.onReport(`${self}`, message)
    }
    return new DiskRooms({
      diskRoom: {
        get room() {
          return roomNow()
        },
        allowSpending: (isAllowed) => void (isAllowed ? this.spent.add(self) : this.spent.delete(self)),
      },
      self: `${self}`,
      isCopying: () => this.copying.has(self),
      logger: silentLog,
      leader: () => `${this.leader}`,
      voters: () => this.rooms.map((_, at) => ({ id: `${at}`, active: !this.away.has(at) })),
      send: (to, message) => send(Number(to), message),
      broadcast: (message) => this.rooms.forEach((_, to) => send(to, message)),
    })
  }
}

test.each<[DiskRoom[], boolean]>([
  [['ample', 'ample', 'ample'], false],
  [['ample', 'short', 'ample'], false],
  [['ample', 'full', 'ample'], false],
  [['short', 'ample', 'ample'], false],
  [['short', 'ample', 'short'], true],
  [['ample', 'short', 'full'], true],
  // With two voters, both must store every write.
  [['ample', 'short'], true],
  [['short'], true],
  [['ample', 'ample', 'ample', 'short', 'short'], false],
])('with disks that are %j, the cluster rejects more data: %s', (rooms, isFull) => {
  const group = new Group(rooms)
  group.tick()
  group.tick()
  expect(group.full).toEqual(rooms.map(() => isFull))
  expect(group.refused).toBe(isFull ? 'growth' : 'none')
})

test('writes are accepted again when enough disks have free space', () => {
  const group = new Group(['short', 'short', 'short'])
  group.tick()
  expect(group.refused).toBe('growth')
  group.rooms.fill('ample', 0, 2)
  group.tick()
  expect(group.refused).toBe('none')
  expect(group.full).toEqual([false, false, false])
})

test('a voter that is short of space still counts while another one is unavailable, but a full one does not', () => {
  const group = new Group(['ample', 'short', 'ample'])
  group.tick()
  group.away.add(2)
  group.tick()
  expect(group.refused).toBe('none')
  group.rooms[1] = 'full'
  group.tick()
  expect(group.refused).toBe('growth')
})

test('a new leader does not accept data until it knows that there is enough space', () => {
  const group = new Group(['short', 'short', 'short'])
  group.tick()
  group.tick()
  group.leader = 1
  group.away.add(0).add(2)
  group.tick()
  expect(group.refused).toBe('growth')
  group.away.clear()
  group.rooms.fill('ample')
  group.tick()
  group.tick()
  expect(group.refused).toBe('none')
})

test('a full member only uses its reserve when the cluster accepts nothing but deletes', () => {
  const group = new Group(['ample', 'full', 'ample'])
  group.tick()
  group.tick()
  expect([...group.spent]).toEqual([])
  group.rooms.fill('full')
  group.tick()
  group.tick()
  expect(group.spent).toEqual(new Set([0, 1, 2]))
  group.rooms.fill('ample', 1)
  group.tick()
  group.tick()
  expect([...group.spent]).toEqual([])
})

test('a leader that is still full without its reserve rejects everything, and accepts deletes if only its own disk is full', () => {
  const group = new Group(['full', 'full', 'full'])
  group.tick()
  expect(group.refused).toBe('all')
  group.rooms.fill('ample', 1)
  group.tick()
  group.tick()
  expect(group.refused).toBe('growth')
})

test('the leader knows which members have all blobs, and asks again after an election', () => {
  const group = new Group(['ample', 'ample', 'ample'])
  group.copying.add(2)
  group.tick()
  expect(group.members[0]?.withAllBlobs).toEqual(new Set(['1']))
  group.copying.clear()
  group.tick()
  expect(group.members[0]?.withAllBlobs).toEqual(new Set(['1', '2']))
  group.leader = 1
  group.away.add(0).add(2)
  group.tick()
  expect(group.members[1]?.withAllBlobs).toEqual(new Set())
})
