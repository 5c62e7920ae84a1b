// Messages at the bottom of the page that say what has happened, and may offer to undo it. They stay for ten seconds, or longer if undoing fails.
import { useState } from 'preact/hooks'
import { errorNotice, nameText } from './format.ts'
import { useListener } from './listeners.ts'
import { Button } from './parts.tsx'
import { perIdentity, useIdentity } from './session.ts'
import type { Identity } from './session.ts'

const SHOWN_MS = 10_000
const CHANGED = 'insi-offers-changed'

interface Offer {
  readonly role: 'status' | 'alert'
  readonly text: string
  readonly undo?: () => void
  /** What it changes. A new offer replaces older ones for the same thing, which could not be undone anymore. */
  readonly target?: string
}

const offersOf = perIdentity(() => new Set<Offer>())

export function announce(identity: Identity, text: string): void {
  add(offersOf(identity), { role: 'status', text })
}

export function offerUndo(
  identity: Identity,
  message: string,
  target: string,
  undo: () => Promise<unknown>,
  failure?: unknown,
): void {
  const hasFailed = failure !== undefined
  const offers = offersOf(identity)
  for (const other of offers) if (other.target === target) offers.delete(other)
  add(offers, {
    role: hasFailed ? 'alert' : 'status',
    text: hasFailed ? `${message} It could not be undone: ${errorNotice(failure)}` : message,
    undo: () => void undo().catch((error: unknown) => offerUndo(identity, message, target, undo, error)),
    target,
  })
}

function add(offers: Set<Offer>, offer: Offer): void {
  offers.add(offer)
  dispatchEvent(new Event(CHANGED))
  // This page has the only copy of what was deleted, so the offer stays until it works.
  if (offer.role !== 'alert') setTimeout(() => remove(offers, offer), SHOWN_MS)
}

function remove(offers: Set<Offer>, offer: Offer): void {
  offers.delete(offer)
  dispatchEvent(new Event(CHANGED))
}

export function Offers() {
  const offers = offersOf(useIdentity())
  const [, setCount] = useState(0)
  useListener(window, CHANGED, () => setCount((count) => count + 1))
  return (
    <aside>
      {[...offers].map((offer) => (
        <p key={offer} role={offer.role} class="toast">
          {nameText(offer.text)}
          {offer.undo === undefined ? null : (
            <Button
              label="Undo"
              class="small"
              onClick={() => {
                remove(offers, offer)
                offer.undo?.()
              }}
            />
          )}
          {offer.role === 'alert' ? (
            <Button label="Discard" class="small" onClick={() => remove(offers, offer)} />
          ) : null}
        </p>
      ))}
    </aside>
  )
}
