// The certificate of the listeners for clients, and how all of them use it.

/** A certificate and its key as PEM text. */
export interface TlsMaterial {
  readonly cert: string
  readonly key: string
}

/** Used for every certificate, because setting a new one replaces all of these settings. */
export const TLS_SETTINGS = { minVersion: 'TLSv1.2' } as const
