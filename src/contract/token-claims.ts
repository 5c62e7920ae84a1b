// Reads the rules in the claims of a signed token. The server checks each token with this, and the client each one that it signs.
import { memberFinder, unknownMember } from '../base/member-finder.ts'
import { PERMISSIONS, SPACES, areRulesSmall, isOf09, isUploadType, permissionWithoutScope } from './grant.ts'
import type { Rule } from './grant.ts'
import { RULE } from './key-routes.ts'
import { DATABASE_COUNT, GRANT_PATTERNS_BYTES_MAX, GRANT_PATTERNS_MAX, GRANT_RULES_MAX } from './limits.ts'

/** The members of a rule that are also read at the top level. */
const RIGHTS = RULE.fields.map(({ name }) => name)
const RULE_RIGHTS = [...RIGHTS, 'keys', 'topic_names', 'db']
/** The claims that say what a token allows. */
export const RIGHTS_CLAIMS = [...RIGHTS, 'allow', 'all_keys']

type Members = Readonly<Record<string, unknown>>
type Claims = (name: string) => unknown
/** Makes the error for a token that is refused. */
type Refusal = (reason: string) => Error

/** Throws a refusal unless the rules are valid, and name the keys or topics of each permission. */
export function rulesIn(claims: Members, refusal: Refusal): Rule[] {
  const claim = memberFinder(claims)
  const hasAllKeys = claim('all_keys') ?? false
  if (typeof hasAllKeys !== 'boolean') throw refusal('The claim "all_keys" must be true or false')
  const topLevel: Claims = (name) => (RIGHTS.some((one) => one === name) ? claim(name) : undefined)
  const listed = claim('allow') === undefined ? [topLevel] : listedRules(claim, refusal)
  const rules = listed.map((members) => ruleOf(members, refusal))
  // There, 0.8.0 would ignore a size limit.
  if (claim('allow') === undefined && rules.some(isOf09))
    throw refusal('Put "max_value_bytes" and the permission "append" in a rule in "allow"')
  if (!areRulesSmall(rules)) {
    const limit = `${GRANT_PATTERNS_MAX} elements and ${GRANT_PATTERNS_BYTES_MAX} bytes`
    throw refusal(`Each kind of list, such as "keys" or "topics", can have at most ${limit} in all rules together`)
  }
  for (const rule of rules) {
    const [forKeys, forTopics] = [permissionWithoutScope(rule, 'keyPrefixes'), permissionWithoutScope(rule, 'topics')]
    if (forKeys !== undefined && !hasAllKeys) {
      throw refusal(
        `The permission "${forKeys}" names no keys. Add "key_prefixes", or "keys" in a rule. For all keys, add "all_keys": true at the top level`,
      )
    }
    if (forTopics !== undefined) {
      throw refusal(
        `The permission "${forTopics}" names no topics. Add "topics", or "topic_names" in a rule. For all topics, add "topics": [">"]`,
      )
    }
  }
  return rules
}

function listedRules(claim: Claims, refusal: Refusal): Claims[] {
  const list = claim('allow')
  const isRule = (one: unknown): one is Members => typeof one === 'object' && one !== null && !Array.isArray(one)
  if (!Array.isArray(list) || list.length === 0 || list.length > GRANT_RULES_MAX || !list.every(isRule)) {
    throw refusal(
      `The claim "allow" must be a list of 1 to ${GRANT_RULES_MAX} rules. For a list of permissions, use "permissions"`,
    )
  }
  const beside = RIGHTS.find((name) => claim(name) !== undefined)
  if (beside !== undefined) throw refusal(`The claim "${beside}" cannot be combined with "allow". Put it in a rule`)
  return list.map((members) => {
    const unknown = unknownMember(Object.keys(members), RULE_RIGHTS)
    if (unknown !== undefined) throw refusal(`A rule cannot have "${unknown}", only ${RULE_RIGHTS.join(', ')}`)
    return memberFinder(members)
  })
}

function ruleOf(claim: Claims, refusal: Refusal): Rule {
  const invalid = (name: string, fault: string): Error => refusal(`The claim "${name}" ${fault}`)

  function choicesOf<Choice extends string>(name: string, choices: readonly Choice[]): Choice[] | undefined {
    const list = claim(name)
    if (list === undefined) return undefined
    const isKnown = Array.isArray(list) && list.every((text) => choices.some((choice) => choice === text))
    if (!isKnown) throw invalid(name, `must be a list of ${choices.join(', ')}`)
    return choices.filter((choice) => list.includes(choice))
  }

  function textsOf(name: string): readonly string[] | null {
    const list = claim(name)
    if (list === undefined) return null
    const isList = Array.isArray(list) && list.every((item) => typeof item === 'string')
    if (!isList) throw invalid(name, 'must be a list of strings')
    // An empty prefix matches every key, so an empty variable would remove the restriction.
    if (list.includes('')) throw invalid(name, 'contains an empty string')
    return list
  }

  function sizeOf(name: string): number | undefined {
    const size = claim(name)
    if (size !== undefined && !isBelow(size, Infinity)) throw invalid(name, 'must be a number of bytes')
    return size
  }

  const [maxUploadBytes, maxValueBytes, db] = [sizeOf('max_upload_bytes'), sizeOf('max_value_bytes'), claim('db')]
  if (db !== undefined && !isBelow(db, DATABASE_COUNT))
    throw invalid('db', `must be a number from 0 to ${DATABASE_COUNT - 1}`)
  const uploadTypes = textsOf('upload_types')
  if (uploadTypes?.every(isUploadType) === false)
    throw invalid('upload_types', 'must only contain media types, such as image/png or image/*')
  const [keys, topicNames] = [textsOf('keys'), textsOf('topic_names')]
  const restrictions = {
    // Files are in no database, so they have to be asked for.
    spaces: choicesOf('spaces', SPACES) ?? SPACES.filter((one) => db === undefined || one !== 'blob'),
    keyPrefixes: textsOf('key_prefixes') ?? (keys && []),
    topics: textsOf('topics') ?? (topicNames && []),
    maxUploadBytes: maxUploadBytes ?? null,
    uploadTypes,
    ...(maxValueBytes !== undefined && { maxValueBytes }),
    ...(keys && { keys }),
    ...(topicNames && { topicNames }),
    ...(db !== undefined && { db }),
  }
  const permissions = choicesOf('permissions', PERMISSIONS)?.filter((one) => one !== 'manage')
  if (permissions !== undefined) return { permissions, ...restrictions }
  throw refusal(
    'The token or one of its rules has no "permissions". Add a list of read, write, publish and subscribe, and the keys or topics that they are for',
  )
}

const isBelow = (value: unknown, end: number): value is number =>
  Number.isSafeInteger(value) && Number(value) >= 0 && Number(value) < end
