// Loaded before insid by insi/testing. Ends the node when the test process is gone, and deletes its directory when it ends.
import { rmSync } from 'node:fs'
import { isMainThread } from 'node:worker_threads'

const directory = new URL(import.meta.url).searchParams.get('directory')

// Threads for scripts and long lists load this file too.
if (isMainThread && directory !== null) {
  process.on('exit', () => rmSync(directory, { recursive: true, force: true, maxRetries: 5 }))
  process.on('disconnect', () => process.exit(0))
  if (!process.connected) process.exit(0)
}
