// Makes the members of job queues readable: IDs link to their jobs, timestamps show their time, and stack traces have lines.
import type { ComponentChildren } from 'preact'
import { isJson } from '../../client/exact-json.ts'
import { linkTo, useView } from '../address.ts'
import { isTimestamp, time } from '../format.ts'
import { Formatted } from '../parts.tsx'

/** Bull and BullMQ list IDs in PREFIX:QUEUE:STATE, and store each job in PREFIX:QUEUE:ID. */
const JOB_IDS = /^(.+:.+:)(?:wait|waiting-children|active|paused|delayed|prioritized|completed|failed)$/
const NAME_CHARS_MAX = 500

/** Shows `children` if `id` is not that of a job. */
export function JobLink({
  children,
  collection,
  id,
}: {
  readonly children: ComponentChildren
  readonly collection: string
  readonly id: unknown
}) {
  const view = useView()
  const [, queue] = collection.length > NAME_CHARS_MAX ? [] : (JOB_IDS.exec(collection) ?? [])
  if (queue === undefined || typeof id !== 'string' || !/^[\w:.@-]{1,200}$/.test(id)) return <>{children}</>
  return <a href={linkTo({ ...view, key: queue + id })}>{id}</a>
}

export function MemberValue({ text }: { readonly text: string }) {
  const items: unknown = text.includes(String.raw`\n    at `) && isJson(text) ? JSON.parse(text) : null
  if (Array.isArray(items) && items.every((one) => typeof one === 'string')) return <>{items.join('\n\n')}</>
  return (
    <>
      <Formatted text={text} />
      {isTimestamp(text) ? <small class="dim"> ({time(new Date(Number(text)).toISOString())})</small> : null}
    </>
  )
}
