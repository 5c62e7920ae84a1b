// A window in which the user types Redis commands for the database that the page shows.
import { useState } from 'preact/hooks'
import { REDIS_QUOTE_ADVICE, redisWordsOf } from '../../base/shell-quoted.ts'
import { base64Of } from '../../client/bytes.ts'
import { ClientError } from '../../client/errors.ts'
import { numbered } from '../../client/redis.ts'
import type { RedisReply } from '../../client/redis.ts'
import { numberOf } from '../databases.tsx'
import type { Place } from '../databases.tsx'
import { ActionForm } from '../forms.tsx'
import { Button, Dialog, LabeledInput } from '../parts.tsx'
import { perIdentity, useIdentity } from '../session.ts'
import { textOf, useSend } from './commands.ts'

const SHOWN_CHARS_MAX = 100_000

/** What the user has typed, but not run. */
const unsentOf = perIdentity(() => new Map<'command', string>())

export function CommandLine(place: Place) {
  const send = useSend(place)
  const unsent = unsentOf(useIdentity())
  const [isOpen, setOpen] = useState(false)
  const [shown, setShown] = useState('')
  /** What the command in the field would delete, while the user has not confirmed it. */
  const [doomed, setDoomed] = useState<string>()
  const database = `database ${numberOf(place)}`
  const run = async (field: (name: string) => string): Promise<void> => {
    setShown('')
    const words = redisWordsOf(atob(base64Of(field('command'))))
    if (words === undefined) throw new Error(REDIS_QUOTE_ADVICE)
    if (words.length === 0) return
    const target = { FLUSHDB: database, FLUSHALL: 'all databases' }[words[0]?.toUpperCase() ?? '']
    if (target !== undefined && target !== doomed) return setDoomed(target)
    setDoomed(undefined)
    unsent.clear()
    const text = linesOf(await send(words.map(argumentOf)).catch(errorReply)).join('\n')
    setShown(text.length > SHOWN_CHARS_MAX ? `${text.slice(0, SHOWN_CHARS_MAX)}\n… The rest is not shown.` : text)
  }
  return (
    <>
      <Button label="Command" class="secondary outline" onClick={() => setOpen(true)} />
      {isOpen ? (
        <Dialog
          title={`Run a Redis command in ${database}`}
          onClose={() => {
            setOpen(false)
            setDoomed(undefined)
          }}
        >
          <ActionForm
            label={doomed === undefined ? 'Run' : 'Delete all keys'}
            isDangerous={doomed !== undefined}
            action={run}
            onInput={({ command = '' }) => {
              unsent.set('command', command)
              setDoomed(undefined)
            }}
          >
            <LabeledInput
              label="Command"
              name="command"
              placeholder="HGETALL user:1"
              defaultValue={unsent.get('command') ?? ''}
              spellcheck={false}
              autofocus
            />
            {doomed === undefined ? null : (
              <p role="alert">
                Delete all keys in {doomed}? <strong>This cannot be undone.</strong>
              </p>
            )}
          </ActionForm>
          <pre role="status" class="reply" hidden={shown === ''}>
            {shown}
          </pre>
        </Dialog>
      ) : null}
    </>
  )
}

/** A word has one character for each byte. */
function argumentOf(word: string): string | Uint8Array {
  return /^[ -~]*$/.test(word) ? word : Uint8Array.from(word, (char) => char.charCodeAt(0))
}

/** Someone who types a command wants to see its error as Redis words it. */
function errorReply(error: unknown): string {
  if (error instanceof ClientError && error.code === 'COMMAND_FAILED') return `(error) ${error.message}`
  throw error
}

function linesOf(reply: RedisReply): string[] {
  return Array.isArray(reply) ? numbered(reply.map(linesOf)) : [textOf(reply) || '""']
}
