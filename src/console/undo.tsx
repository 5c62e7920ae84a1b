// Messages at the bottom of the page that say what has happened, and may offer to undo it. They stay for ten seconds, or longer if undoing fails.
import { render } from 'preact'
import { errorNotice, nameText } from './format.ts'
import { Button } from './parts.tsx'

const SHOWN_MS = 10_000

interface Offer {
  readonly role: 'status' | 'alert'
  readonly text: string
  readonly undo?: () => void
  /** The tenant whose data it changes. */
  readonly entity: string
  /** What it changes. A new offer replaces older ones for the same thing, which could not be undone anymore. */
  readonly target: string
}

const offers = new Set<Offer>()
let current = ''
let area: HTMLElement | undefined

/** Shows only offers for this tenant, because undoing something changes the data of whoever is signed in. */
export function showOffersOf(tenant: string): void {
  current = tenant
  show()
}

export function announce(text: string): void {
  const offer: Offer = { role: 'status', text, entity: current, target: '' }
  offers.add(offer)
  show()
  setTimeout(() => remove(offer), SHOWN_MS)
}

export function offerUndo(
  message: string,
  target: string,
  undo: () => Promise<unknown>,
  tenant = current,
  failure?: unknown,
): void {
  const hasFailed = failure !== undefined
  const offer: Offer = {
    role: hasFailed ? 'alert' : 'status',
    text: hasFailed ? `${message} It could not be undone: ${errorNotice(failure)}` : message,
    undo: () => void undo().catch((error: unknown) => offerUndo(message, target, undo, tenant, error)),
    entity: tenant,
    target,
  }
  for (const other of offers) if (other.entity === tenant && other.target === target) offers.delete(other)
  offers.add(offer)
  show()
  // This page has the only copy of what was deleted, so the offer stays until it works.
  if (!hasFailed) setTimeout(() => remove(offer), SHOWN_MS)
}

function remove(offer: Offer): void {
  offers.delete(offer)
  show()
}

function show(): void {
  area ??= document.documentElement.appendChild(document.createElement('aside'))
  const shown = [...offers].filter(({ entity }) => entity === current)
  render(
    shown.map((offer, at) => (
      <p key={at} role={offer.role} class="toast">
        {nameText(offer.text)}
        {offer.undo === undefined ? null : (
          <Button
            label="Undo"
            class="small"
            onClick={() => {
              remove(offer)
              offer.undo?.()
            }}
          />
        )}
        {offer.role === 'alert' ? <Button label="Discard" class="small" onClick={() => remove(offer)} /> : null}
      </p>
    )),
    area,
  )
}
