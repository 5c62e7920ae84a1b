// What a download does to the file that it replaces.
import { chmod, chown, mkdtemp, readFile, readdir, readlink, rm, stat, symlink, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import path from 'node:path'
import { eventually } from '../../../support/eventually.ts'
import { ScriptedServer } from '../../client/scripted-server.ts'
import { run } from '../run.ts'

let folder: string
let file: string
let server: ScriptedServer
beforeEach(async () => {
  folder = await mkdtemp(path.join(tmpdir(), 'insic-'))
  file = path.join(folder, 'file')
  server = await ScriptedServer.start(() => ({ status: 200, text: 'new' }))
})
afterEach(async () => {
  await server.stop()
  await rm(folder, { recursive: true })
})

const download = (target: string) =>
  run(['file', 'download', 'k', target], { INSI_API_KEY: 'key', INSI_PUBLIC_ADDRESS: server.address })
const modeOf = async (name: string): Promise<string> => ((await stat(name)).mode & 0o7777).toString(8)

test.each(['600', '400', '640', '666', '755'])('the mode %s stays, also while the download runs', async (mode) => {
  await writeFile(file, 'old')
  await chmod(file, mode)
  let finish: (() => void) | undefined
  server.script = () => (response) => {
    response.writeHead(200).write('ne')
    finish = () => void response.end('w')
  }
  const running = download(file)
  const draft = await eventually('the first bytes are written', async () => {
    const name = (await readdir(folder)).find((one) => one !== 'file')
    return name !== undefined && (await stat(path.join(folder, name))).size > 0 ? path.join(folder, name) : undefined
  })
  const draftMode = await modeOf(draft)
  finish?.()
  expect(await running).toMatchObject({ code: 0 })
  expect([draftMode, await modeOf(file), await readFile(file, 'utf8')]).toEqual([mode, mode, 'new'])
})

test('the owner and the group stay', async () => {
  await writeFile(file, 'old')
  const own = await stat(file)
  const [uid, gid] = own.uid === 0 ? [1234, 5678] : [own.uid, process.getgroups?.().at(-1) ?? own.gid]
  await chown(file, uid, gid)
  await download(file)
  expect(await stat(file)).toMatchObject({ uid, gid, size: 3 })
})

test('a new file gets the usual mode', async () => {
  await writeFile(path.join(folder, 'other'), '')
  await download(file)
  expect(await modeOf(file)).toBe(await modeOf(path.join(folder, 'other')))
})

test('a link stays, even if its target does not exist yet, and the target keeps its mode', async () => {
  const link = path.join(folder, 'link')
  await symlink('file', link)
  await download(link)
  await chmod(file, '600')
  await download(link)
  expect([await readlink(link), await readFile(file, 'utf8'), await modeOf(file)]).toEqual(['file', 'new', '600'])
})
