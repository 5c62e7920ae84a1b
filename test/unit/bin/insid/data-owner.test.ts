import { ownerFor } from '../../../../src/bin/insid/data-owner.ts'

const of = (uid: number, mode = 0o755) => ({ uid, gid: uid, mode })

test.each([
  ['new data goes to the owner of insiHome', null, of(7), false, '7:7'],
  ['data keeps its user if insiHome belongs to another one', of(8), of(7), false, '8:8'],
  ['data keeps its user if insiHome belongs to root', of(8), of(0), false, '8:8'],
  ['a node that runs as root keeps its data', of(0), of(7), false, null],
  ["root's leftovers in a private insiHome go to its owner", of(0), of(7, 0o700), false, '7:7'],
  ["a link does not give away root's files", of(0), of(7, 0o700), true, null],
  ["a link does not give away another user's files", of(8), of(7, 0o700), true, '8:8'],
  ['a new insiHome stays with root', null, null, false, null],
])('after root has worked on a node, %s', (_, before, home, isLink, expected) => {
  expect(ownerFor(before, home, isLink)).toBe(expected)
})
