// Shows an API key that was just created, for as long as it works.
import type { ComponentChildren } from 'preact'
import { useLoaded } from './loaded.tsx'
import { CopyButton } from './parts.tsx'

const CHECK_INTERVAL_MS = 3_000

export function KeyText({ apiKey }: { readonly apiKey: string }) {
  return (
    <>
      <code>{apiKey}</code> <CopyButton text={apiKey} />
    </>
  )
}

interface WhileValidProps {
  readonly exists: (signal: AbortSignal) => Promise<boolean>
  readonly children: ComponentChildren
}

/** A key may be shown only this once, so it stays if the check fails. */
export function WhileValid({ children, exists }: WhileValidProps) {
  const { value } = useLoaded(exists, [], { refreshMs: CHECK_INTERVAL_MS })
  return <>{value === false ? 'The key that was shown here no longer works.' : children}</>
}
