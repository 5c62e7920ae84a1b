// Sends requests as the page of the console does.

type Headers = Readonly<Record<string, string>>
type Call = (path: string, headers: Headers) => Promise<{ readonly text: string }>

/** The headers for a session. `setCookie` is from the response to signing in. With `scopeUuid`, root acts for that tenant. */
export async function sessionHeaders(call: Call, setCookie: unknown, scopeUuid?: string) {
  const [cookie = ''] = String(setCookie).split(';')
  const { text } = await call('/db/api/v1/keys/own', { authorization: 'session', cookie })
  const { identity_id: id } = JSON.parse(text) as { readonly identity_id: string }
  return { authorization: ['session', id, ...(scopeUuid === undefined ? [] : [scopeUuid])].join(':'), cookie }
}
