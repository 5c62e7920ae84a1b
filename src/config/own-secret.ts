// The secret that an installation creates if its configuration says `instanceSecret: generated`. It is stored next to the data.
import { existsSync } from 'node:fs'
import { link, readFile, rm, writeFile } from 'node:fs/promises'
import path from 'node:path'
import { messageOf } from '../base/errors.ts'
import { makeDirectory, syncDirectory } from '../base/files.ts'
import { systemRandom } from '../base/random.ts'
import { hasCluster } from './existing-data.ts'
import { ConfigError } from './faults.ts'
import type { LoadedConfig } from './load.ts'
import { GENERATED_SECRET } from './secret-strength.ts'

/** cluster.yaml used to contain this secret. Existing data may depend on it. */
const PUBLISHED_SECRET = 'please_change_this_secret_in_production_!!!'
const SECRET_SIZE_BYTES = 32
const FILE_MODE = 0o600
const DIRECTORY_MODE = 0o755

export function randomSecret(): string {
  return Buffer.from(systemRandom.bytes(SECRET_SIZE_BYTES)).toString('base64')
}

export function ownSecretPath(insiHome: string): string {
  return path.join(insiHome, 'instance-secret')
}

/** Replaces `generated` with the installation's secret, and creates that on the first start. Throws ConfigError. */
export async function withOwnSecret(loaded: LoadedConfig): Promise<LoadedConfig> {
  const { config, warnings } = loaded
  if (config.instanceSecret !== GENERATED_SECRET) return loaded
  const file = ownSecretPath(config.insiHome)
  try {
    const isInUse = hasCluster({ ...config, nodeIds: Object.keys(config.nodes) })
    if (!existsSync(file)) await create(file, isInUse ? PUBLISHED_SECRET : randomSecret())
    const instanceSecret = await readFile(file, 'utf8')
    const warning =
      'the data was created with an instanceSecret that is published in the source code of Insi, so every program and web page on this ' +
      'machine could know the root key. To replace the secret, see "The instance secret" in docs/reference/CONFIG.md'
    return {
      config: Object.freeze({ ...config, instanceSecret }),
      warnings: instanceSecret === PUBLISHED_SECRET ? [...warnings, warning] : warnings,
    }
  } catch (error) {
    throw new ConfigError(file, [
      { location: null, message: messageOf(error), hint: 'Check who can write to insiHome.' },
    ])
  }
}

/** If several nodes start at the same time, the first one wins. The file is synced, because the data is useless without the secret. */
async function create(file: string, secret: string): Promise<void> {
  await makeDirectory(path.dirname(file), DIRECTORY_MODE)
  const draft = `${file}.${Buffer.from(systemRandom.bytes(4)).toString('hex')}`
  await writeFile(draft, secret, { mode: FILE_MODE, flush: true })
  try {
    await link(draft, file)
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code !== 'EEXIST') throw error
  } finally {
    await rm(draft)
  }
  await syncDirectory(path.dirname(file))
}
