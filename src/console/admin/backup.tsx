// The button that saves a backup of the cluster, if all of it arrives.
import { Cluster } from '../../client/cluster.ts'
import { TIMEOUT_MS_DEFAULT } from '../../client/options.ts'
import type { HttpClient } from '../../client/transport/http.ts'
import { BackupReader } from '../../contract/backup-stream.ts'
import { clusterNowMs } from '../cluster-time.ts'
import { download } from '../download.ts'
import { Button } from '../parts.tsx'
import { useIdentity } from '../session.ts'
import { startWork } from '../work.tsx'

export function BackupButton() {
  const identity = useIdentity()
  const backUp = (): void => {
    const name = `insi-${new Date(clusterNowMs()).toISOString().slice(0, 16).replaceAll(':', '')}.insi`
    startWork(identity, { title: 'Back up the cluster', canStop: true }, (work) =>
      download(work, name, verifiedBackup(identity.impatient, work.signal)),
    )
  }
  return <Button label="Back up now" onClick={backUp} />
}

/** Throws unless the backup is whole. One attempt is enough, because the node itself waits for an election. */
async function* verifiedBackup(http: HttpClient, signal: AbortSignal): AsyncGenerator<Uint8Array> {
  const reader = new BackupReader()
  for await (const chunk of await new Cluster(http).backup({ signal, timeoutMs: TIMEOUT_MS_DEFAULT })) {
    reader.push(chunk)
    yield chunk
  }
  reader.end()
}
