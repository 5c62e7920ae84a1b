import * as fc from 'fast-check'
import { rootKeyOf } from '../../../../src/contract/root-key.ts'
import { TokenCodec, keyIdOf, parseKeyId, parseToken, tokenDigest } from '../../../../src/services/access/tokens.ts'

const KEY_UUID = '22222222-2222-4222-8222-222222222222'

test('the root key is derived exactly as specified', () => {
  expect(rootKeyOf('please_change_this')).toBe(
    'NTFhZTEyOThmNTkwMTAwYzg5MmI3OWJhMTgwNWRjMTZlOTBkZjQxZDYyY2FmNzIxOGE3NzJkZjRiZGRkOTZjZA==',
  )
  expect(rootKeyOf('secret-value-shared-by-all-nodes')).toBe(
    'ZmRkMGU3YWZhMTc3ZGI5YWFiM2MzNWNjMzYzNmU2MjA1NmViNGQ3ZGYzMmNlODUwNTkwOTdlYzdhMDdjYzEyMA==',
  )
})

const codec = new TokenCodec(Buffer.from('secret'))

test('a token is a single word without + / = that begins with the ID of its key', () => {
  fc.assert(
    fc.property(fc.uuid({ version: 4 }), fc.constantFrom('entity', 'alias', 'key'), (keyUuid, kind) => {
      const token = codec.make({ kind, keyUuid })
      expect(token).toMatch(/^insi_[A-Za-z0-9_-]{46}$/)
      expect(parseToken(token)).toEqual({ kind, keyUuid })
      expect(codec.isAuthentic(token)).toBe(true)
      const keyId = keyIdOf({ kind, keyUuid })
      expect(token.startsWith(keyId)).toBe(true)
      expect(parseKeyId(keyId)).toEqual({ kind, keyUuid })
      expect(parseKeyId(token)).toBeUndefined()
    }),
  )
})

test('a token derived from a different secret can be parsed but is not authentic', () => {
  const token = new TokenCodec(Buffer.from('other')).make({ kind: 'entity', keyUuid: KEY_UUID })
  expect(parseToken(token)).toEqual({ kind: 'entity', keyUuid: KEY_UUID })
  expect(codec.isAuthentic(token)).toBe(false)
})

test('after changing any character, a token is invalid or not authentic', () => {
  const token = codec.make({ kind: 'entity', keyUuid: KEY_UUID })
  for (let at = 'insi_'.length; at < token.length; at += 1) {
    const other = token[at] === 'A' ? 'B' : 'A'
    const changed = token.slice(0, at) + other + token.slice(at + 1)
    expect(parseToken(changed) !== undefined && codec.isAuthentic(changed)).toBe(false)
  }
})

test.each(['', 'insi_', 'insi_====', 'insi_AAAA', 'INSI_x', `insi_${'A'.repeat(1000)}`, 'root', 'insi_é', 'insi_A+A/'])(
  'the text %j is not a token',
  (text) => {
    expect(parseToken(text)).toBeUndefined()
    expect(parseKeyId(text)).toBeUndefined()
  },
)

test('a token with additional invalid characters is rejected, although base64 would ignore them', () => {
  const token = codec.make({ kind: 'entity', keyUuid: KEY_UUID })
  expect(parseToken(`${token}=`)).toBeUndefined()
  expect(parseToken(`${token.slice(0, 20)} ${token.slice(20)}`)).toBeUndefined()
})

test('the digest of a token is its SHA-256', () => {
  expect(tokenDigest('abc').toString('hex')).toBe('ba7816bf8f01cfea414140de5dae2223b00361a396177a9cb410ff61f20015ad')
})
