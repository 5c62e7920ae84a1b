import { hostOf, tally } from '../../../../src/console/activity/client-groups.ts'

test.each([
  ['a a', 'a'],
  ['b a b', 'b (2), a'],
  ['e d c b a e', 'e (2), a, b and 2 more'],
])('the tally of %s is %s', (texts, text) => expect(tally(texts.split(' '))).toBe(text))

test.each([
  ['10.0.0.1:50312', '10.0.0.1'],
  ['[2001:db8::1]:50312', '2001:db8::1'],
  ['2001:db8::1', '2001:db8::1'],
])('the host of %s is %s', (address, host) => expect(hostOf(address)).toBe(host))
