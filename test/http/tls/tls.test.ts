import {
  AuthorityKeyIdentifierExtension,
  X509Certificate as ParsedCertificate,
  PemConverter,
  SubjectKeyIdentifierExtension,
} from '@peculiar/x509'
import { X509Certificate } from 'node:crypto'
import { mkdir, mkdtemp, readFile, readdir, rm, writeFile } from 'node:fs/promises'
import https from 'node:https'
import os from 'node:os'
import path from 'node:path'
import { generate } from 'selfsigned'
import { certificatesIn } from '../../../src/base/certificates.ts'
import { systemClock } from '../../../src/base/clock.ts'
import { parseConfig } from '../../../src/config/load.ts'
import { CertificateValidity } from '../../../src/tls/certificate-validity.ts'
import { keepRenewed, loadCertificate } from '../../../src/tls/certificate.ts'
import type { TlsMaterial } from '../../../src/tls/tls-material.ts'
import { eventually } from '../../support/eventually.ts'
import { HttpNode, ROOT_KEY } from '../../support/nodes/http-node.ts'

const CONFIG = `
instanceSecret: a-secret-for-tests-that-is-long-enough-0123456789
serverMustUseTLS: true
nodes:
  node0: { publicBinding: 127.0.0.1:1, privateBinding: 127.0.0.1:2, raftBinding: 127.0.0.1:3, clientDomain: insi.example }
`
const DAY_MS = 86_400_000

let directory: string
beforeAll(async () => {
  directory = await mkdtemp(path.join(os.tmpdir(), 'insi-tls-'))
})
afterAll(() => rm(directory, { recursive: true }))

test('with a certificate both listeners use HTTPS, and ops stays plain HTTP', async () => {
  const { config } = parseConfig(CONFIG, { path: 'cluster.yaml' })
  const tls = await loadCertificate(config, directory, systemClock)
  if (tls === null) throw new Error('a certificate is made when TLS is required')
  expect(await loadCertificate(config, directory, systemClock)).toEqual(tls)
  const node = await HttpNode.start({ tls })
  const statusOf = (port: number, url: string, servername: string): Promise<number | undefined> =>
    new Promise((resolve, reject) => {
      const headers = { authorization: ROOT_KEY }
      const settings = { host: '127.0.0.1', port, path: url, headers, ca: tls.cert, servername, agent: false as const }
      https
        .get(settings, (response) => {
          response.resume()
          response.on('end', () => resolve(response.statusCode))
        })
        .on('error', reject)
    })
  expect(await statusOf(node.port('public'), '/db/api/v1/ping', 'localhost')).toBe(200)
  expect(await statusOf(node.port('private'), '/livez', 'insi.example')).toBe(200)
  expect((await node.call('ops', '/livez')).status).toBe(200)
  await expect(node.call('public', '/db/api/v1/ping')).rejects.toThrow()
  await node.stop()
})

test('a generated certificate meets the requirements of Apple, and clients that trust a copy also trust renewed ones', async () => {
  const { config } = parseConfig(CONFIG, { path: 'cluster.yaml' })
  const home = path.join(directory, 'renewed')
  const at = (days: number) => ({ ...systemClock, nowMs: () => Date.now() + days * DAY_MS })
  const first = await loadCertificate(config, home, at(-500))
  if (first === null) throw new Error('a certificate is made when TLS is required')
  const { keyUsage, validFromDate, validToDate } = new X509Certificate(first.cert)
  expect(keyUsage).toEqual(['1.3.6.1.5.5.7.3.1'])
  expect((validToDate.getTime() - validFromDate.getTime()) / DAY_MS).toBeLessThanOrEqual(825)
  const tls = await loadCertificate(config, home, at(0))
  if (tls === null) throw new Error('a certificate is made when TLS is required')
  expect([tls.key, tls.cert === first.cert]).toEqual([first.key, false])
  expect(await loadCertificate(config, home, at(1))).toEqual(tls)

  const node = await HttpNode.start({ tls })
  const status = await new Promise((resolve, reject) => {
    const settings = {
      host: '127.0.0.1',
      port: node.port('private'),
      path: '/livez',
      ca: first.cert,
      agent: false,
    } as const
    https.get(settings, ({ statusCode }) => resolve(statusCode)).on('error', reject)
  })
  expect(status).toBe(200)
  await node.stop()
})

test.each([0, 500])(
  'a running node renews its certificate, also if its clock jumps %d days ahead',
  async (jumpDays) => {
    const { config } = parseConfig(CONFIG, { path: 'cluster.yaml' })
    const home = path.join(directory, `running-${jumpDays}`)
    let [days, aheadDays, check] = [0, 0, () => {}]
    const every = (_: number, callback: () => void) => ((check = callback), { cancel: () => {} })
    const monotonicMs = (): number => systemClock.monotonicMs() + days * DAY_MS
    const clock = { ...systemClock, every, monotonicMs, nowMs: () => Date.now() + (days + aheadDays) * DAY_MS }
    const first = await loadCertificate(config, home, clock)
    const [, authority] = certificatesIn(first?.cert ?? '')
    const used: TlsMaterial[] = []
    keepRenewed(config, home, clock, (renewed) => used.push(renewed))
    for (const [at, day] of [411, 1_500, 412].entries()) {
      ;[days, aheadDays] = [day, jumpDays]
      check()
      const renewed = await eventually('the certificate is renewed', () => used[at])
      aheadDays = 0
      expect(await loadCertificate(config, home, clock)).toEqual({ cert: renewed.cert, key: first?.key })
      expect(authority && new X509Certificate(renewed.cert).verify(authority.publicKey)).toBe(true)
      // The clock of a client may be behind.
      expect(new CertificateValidity(renewed).problemAt(clock.nowMs() - DAY_MS / 2)).toBeNull()
    }
  },
)

test('a generated certificate names the key of its authority, as Python 3.13 requires', async () => {
  const { config } = parseConfig(CONFIG, { path: 'cluster.yaml' })
  const tls = await loadCertificate(config, path.join(directory, 'strict'), systemClock)
  const [own, authority] = PemConverter.decode(tls?.cert ?? '').map((one) => new ParsedCertificate(one))
  const keyId = authority?.getExtension(SubjectKeyIdentifierExtension)?.keyId
  expect(keyId).toMatch(/^[0-9a-f]{40}$/)
  expect(own?.getExtension(AuthorityKeyIdentifierExtension)?.keyId).toBe(keyId)
})

test('a certificate of an earlier release stays in use until it expires, because clients may trust a copy', async () => {
  const { config } = parseConfig(CONFIG, { path: 'cluster.yaml' })
  const home = path.join(directory, 'earlier')
  const { cert, private: key } = await generate([{ name: 'commonName', value: 'insi' }], {
    algorithm: 'sha256',
    notAfterDate: new Date(Date.now() + 3_650 * DAY_MS),
  })
  await mkdir(home)
  await writeFile(path.join(home, 'server.crt'), cert)
  await writeFile(path.join(home, 'server.key'), key)
  expect(await loadCertificate(config, home, systemClock)).toEqual({ cert, key })
  const later = { ...systemClock, nowMs: () => Date.now() + 3_651 * DAY_MS }
  expect((await loadCertificate(config, home, later))?.cert).not.toBe(cert)
})

test('a damaged certificate or key is replaced', async () => {
  const { config } = parseConfig(CONFIG, { path: 'cluster.yaml' })
  const load = () => loadCertificate(config, directory, systemClock)
  for (const name of ['server.crt', 'server.key']) {
    const before = await load()
    const file = path.join(directory, name)
    const text = await readFile(file, 'utf8')
    const middle = Math.floor(text.length / 2)
    await writeFile(file, text.slice(0, middle) + (text[middle] === 'A' ? 'B' : 'A') + text.slice(middle + 1))
    const after = await load()
    expect(after).not.toEqual(before)
    expect(await load()).toEqual(after)
  }
})

test('nodes that start together create one certificate in insiHome/keys if it is configured but does not exist', async () => {
  const keys = path.join(directory, 'home/keys')
  const tls = `tls: { cert: ${keys}/server.crt, key: ${keys}/server.key }`
  const { config } = parseConfig(`${CONFIG}${tls}\ninsiHome: ${directory}/home\n`, { path: 'cluster.yaml' })
  const [first, ...others] = await Promise.all([1, 2, 3].map(() => loadCertificate(config, directory, systemClock)))
  expect(first?.cert).toContain('BEGIN CERTIFICATE')
  expect(others).toEqual([first, first])
  expect(await readdir(path.dirname(keys))).toEqual(['keys'])
  const elsewhere = { ...config, insiHome: '/elsewhere', tls: { cert: `${keys}/no.crt`, key: `${keys}/no.key` } }
  await expect(loadCertificate(elsewhere, directory, systemClock)).rejects.toMatchObject({
    code: 'TLS_FILES_UNREADABLE',
  })
})
