// The console: its page, signing in and signing out.
import { createHash } from 'node:crypto'
import { readFileSync } from 'node:fs'
import { dialedAddress, formatAddress } from '../../base/address.ts'
import { must } from '../../base/assert.ts'
import { insiError } from '../../contract/errors.ts'
import { CONSOLE_SESSION_LIFETIME_MS } from '../../contract/limits.ts'
import { API_PREFIX, CONSOLE_PATH, CONSOLE_PATH_HEADER } from '../../contract/route.ts'
import { sendEmpty, sendPage } from '../answers.ts'
import { sessionCookieName } from '../console-session.ts'
import type { Handlers, HttpDeps, RequestContext } from '../context.ts'
import { presentedToken } from '../middleware/authenticate.ts'

const NO_CONTENT = 204

export function consoleHandlers({ config, nodeId, services, tls }: HttpDeps): Handlers {
  const { consoleSessions: sessions } = services
  const { clientDomain, publicBinding, raftAdvertise } = must(config.nodes[nodeId], 'the node is in its configuration')
  const apiAddress = formatAddress(dialedAddress(publicBinding, clientDomain ?? raftAdvertise.host))
  const apiUrl = `${tls === null ? 'http' : 'https'}://${apiAddress}`
  const setCookie = (ctx: RequestContext, value: string, maxAgeMs: number): void => {
    const age = `Max-Age=${Math.floor(maxAgeMs / 1000)}`
    const [basePath = ''] = CONSOLE_PATH.exec(String(ctx.req.headers[CONSOLE_PATH_HEADER])) ?? []
    // A proxy may have ended TLS.
    const isSecure = tls !== null || ctx.req.headers.origin?.startsWith('https:') === true
    const scope = `Path=${basePath}${API_PREFIX}; HttpOnly; SameSite=Strict${isSecure ? '; Secure' : ''}`
    sendEmpty(ctx, NO_CONTENT, ['Set-Cookie', `${sessionCookieName(ctx)}=${value}; ${age}; ${scope}`])
  }
  return {
    'console.page': (ctx) => {
      // Read for each request, so that a change to the console is visible after a reload.
      const page = readFileSync(new URL('../console.html', import.meta.url), 'utf8')
      const { localPort } = ctx.req.socket
      const facts = localPort === publicBinding.port ? '' : ` data-api-url="${apiUrl}" data-console-port="${localPort}"`
      sendPage(ctx, page.replace('<html', `<html${facts}`), policyOf(page))
    },
    'console.signIn': async (ctx) => {
      const apiKey = presentedToken(ctx)
      // With a session instead of an API key, someone with a copied cookie could remain signed in.
      if (apiKey === undefined || ctx.state.session !== null) throw insiError('AUTHENTICATION_FAILED')
      setCookie(ctx, await sessions.start(apiKey), CONSOLE_SESSION_LIFETIME_MS)
    },
    'console.signOut': async (ctx) => {
      if (ctx.state.session !== null) await sessions.end(ctx.state.session)
      setCookie(ctx, '', 0)
    },
  }
}

/** A Content-Security-Policy that allows only the scripts and styles in the page itself, and only requests to this node. */
function policyOf(page: string): string {
  const hashes = (tag: string): string =>
    [...page.matchAll(new RegExp(`<${tag}>([\\s\\S]*?)</${tag}>`, 'g'))]
      .map(([, text = '']) => `'sha256-${createHash('sha256').update(text).digest('base64')}'`)
      .join(' ')
  return (
    `default-src 'none'; script-src ${hashes('script')}; style-src ${hashes('style')}; connect-src 'self'; img-src data: blob:; media-src blob:; ` +
    "base-uri 'none'; form-action 'none'; frame-ancestors 'none'"
  )
}
