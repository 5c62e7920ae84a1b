// Which secrets are too weak for a server that other machines can reach.
import { createHash } from 'node:crypto'
import { NOT_RANDOM, secretWeakness } from '../../../src/config/secret-strength.ts'
import { STRONG_SECRET } from './cluster-file.ts'

describe('a secret', () => {
  test.each([
    ['your-secure-secret', 'is a publicly known placeholder'],
    ['your_secret_goes_here_1', 'is a publicly known placeholder'],
    ['please change this today', 'is a publicly known placeholder'],
    ['ChangeMe-aB3dE5gH7jK9', 'is a publicly known placeholder'],
    ['<put the secret here 17>', 'is a publicly known placeholder'],
    ['k8$Lq2!vN', 'is shorter than 16 characters'],
    ['aaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaa', 'is too easy to guess'],
    ['1234123412341234', 'is too easy to guess'],
    ['password12345678', 'is too easy to guess'],
    ['Summer2026!Summer2026!', 'is too easy to guess'],
    ['{{ .Values.secret }}', 'is too easy to guess'],
    ['k8sclustersecret2026', 'is too easy to guess'],
    ['0'.repeat(64), 'is too easy to guess'],
    ['0'.repeat(128), 'is too easy to guess'],
    [`${'0'.repeat(63)}1`, 'is too easy to guess'],
    ['0123456789abcdef'.repeat(4), 'is too easy to guess'],
    ['00112233445566778899aabbccddeeff'.repeat(2), 'is too easy to guess'],
    [Buffer.from(Array.from({ length: 32 }, (_, at) => at)).toString('hex'), 'is too easy to guess'],
    [Buffer.from('0123456789abcdef'.repeat(2)).toString('base64'), 'is too easy to guess'],
    ['Zq7xK2vB9'.repeat(5), 'is too easy to guess'],
  ])('%s %s', (secret, weakness) => {
    expect(secretWeakness(secret)).toContain(weakness)
  })

  test.each([
    '${INSI_INSTANCE_SECRET}',
    '$(openssl rand -base64 32)',
    'openssl rand -base64 32',
    '{{ .Values.insi.instanceSecret }}',
    'REPLACE_WITH_RANDOM_SECRET',
    'tr -dc A-Za-z0-9 </dev/urandom | head -c 32',
    'vault:production/data/insi#instance',
    '/run/secrets/production/cluster1/InstanceSecret',
    'arn:aws:secretsmanager:eu-west-1:123456789012:secret:prod/insi-AbCdEf',
    '@Microsoft.KeyVault(SecretUri=https://myvault.vault.azure.net/secrets/insi/ec96f02080254f109c51a1f14cdb1931)',
    'op://vault/item/field-of-insi',
    'correct horse battery staple',
    'correct-horse-battery-staple',
    'correct horse battery staple correct',
    'the quick brown fox jumps over the lazy dog',
    'secret-value-shared-by-all-nodes',
    'e3b0c44298fc1c149afbf4c8996fb92427ae41e4649b934ca495991b7852b855',
    'd41d8cd98f00b204e9800998ecf8427e',
    '47DEQpj8HBSa+/TImW+5JCeuQeRkm5NMpJWZG3hSuFU=',
    '01ba4719c80b6fe911b091a7c05124b64eeece964e09c058ef8f9805daca546b',
    'E3B0C44298FC1C149AFBF4C8996FB92427AE41E4649B934CA495991B7852B855',
    'e3b0c44298fc1c149afbf4c8996fb92427ae41e4649b934ca495991b7852b855\n',
  ])('%s is text that someone wrote', (secret) => {
    expect(secretWeakness(secret)).toBe(NOT_RANDOM)
  })

  test.each([
    'put your 64 character key right here',
    'insert 32 byte random string here',
    'my company production cluster key 2026',
    'never commit real keys into git',
    'acme staging backend shared signing key',
  ])('"%s" is weak, however its words are joined', (phrase) => {
    const words = phrase.split(' ')
    const capitalized = words.map((word) => word.charAt(0).toUpperCase() + word.slice(1))
    const joined = [words, capitalized].flatMap((all) => [' ', '-', '_', '.', ''].map((between) => all.join(between)))
    const secrets = [...joined, words.join('_').toUpperCase()]
    expect(secrets.filter((secret) => secretWeakness(secret) === null)).toEqual([])
  })

  test.each([
    'XVEQDiImdjuGx+SOiNeeunijBY+uln/hvu7UpkpBHDA=',
    STRONG_SECRET,
    `${STRONG_SECRET}\n`,
    'kX9vQ2mTz7LwB4nRj8Yd5HsG1cPf6Ue3',
    '550e8400-e29b-41d4-a716-446655440000',
    'T7#kq!mZr0Pq3xv9$W{z}',
    'Crumpet-Unvocal7-Diagnosis-Sixfold',
    'gravel unwound clarify dispense oboe',
    '9f86d081884c7d659a2feaa0c55ad015',
  ])('%s is strong enough', (secret) => {
    expect(secretWeakness(secret)).toBeNull()
  })

  test.each<BufferEncoding>(['base64', 'hex'])('random bytes as %s are strong enough', (encoding) => {
    for (let round = 0; round < 1000; round++) {
      const secret = createHash('sha256').update(`round ${round}`).digest().toString(encoding)
      expect([secret, secretWeakness(secret)]).toEqual([secret, null])
    }
  })
})

test('a label in front of a random part is accepted, but not in front of a pattern', () => {
  expect(secretWeakness('a-test-secret-5d1f0c7b9e2a4836')).toBeNull()
  expect(secretWeakness('put-your-key-here-0123456789abcdef')).not.toBeNull()
})
