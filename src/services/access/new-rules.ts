// Turns the rules that a request asks for into those of a new API key. Stored rules are never checked again, so they keep their rights.
import { insiError } from '../../contract/errors.ts'
import { PERMISSIONS_OF_SCOPE, permissionWithoutScope } from '../../contract/grant.ts'
import type { AskedRule, Rule } from '../../contract/grant.ts'

const SCOPES = ['keyPrefixes', 'topics'] as const
const ADVICE = {
  keyPrefixes:
    'names no keys. Add "key_prefixes", or remove the permission. For all keys, put it in a separate rule without "topics"',
  topics: 'names no topics. Add "topics", or remove the permission. For all topics, use ">"',
}

/** A rule that names neither keys nor topics is for the whole tenant. Throws MISSING_FIELD. */
export function newRuleOf({ maxValueBytes = null, ...asked }: AskedRule): Rule {
  const named = SCOPES.filter((scope) => asked[scope] !== null)
  const implied = named.flatMap((scope) => PERMISSIONS_OF_SCOPE[scope]).filter((one) => one !== 'append')
  const rule = { ...asked, permissions: asked.permissions ?? implied, ...(maxValueBytes !== null && { maxValueBytes }) }
  if (rule.permissions.length === 0)
    throw insiError(
      'MISSING_FIELD',
      'A rule needs "permissions", "key_prefixes" or "topics". Add what the API key may do',
    )
  for (const scope of named.length === 0 ? [] : SCOPES) {
    const permission = permissionWithoutScope(rule, scope)
    if (permission !== undefined) throw insiError('MISSING_FIELD', `The permission "${permission}" ${ADVICE[scope]}`)
  }
  return rule
}
