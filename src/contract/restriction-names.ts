// Recognizes names that people give to restrictions. If such a field or claim were ignored, it would allow too much.

/** What Insi calls each restriction, and other names for it in lower case, without separators. */
const RESTRICTION_NAMES: readonly (readonly [name: string, others: RegExp])[] = [
  ['ttl_ms', /^(ttl|expir|lifetime|maxage|valid(for|until)$|(ex|px|exp)(at)?$)/],
  [
    'permissions',
    /^(permi(t|ssion)|perms?$|rights?$|allow(ed|s|list)?$|grants?$|acls?$|can$|den(y|ied)|restrict|(read|write)?only$)/,
  ],
  ['key_prefixes', /^((allowed)?keys$|(allowed)?(key)?(prefix|pattern)|paths$|startswith)/],
  ['max_upload_bytes', /^(max(imum)?upload(size|bytes)?|upload(size|bytes|limit|max)+)$/],
  ['upload_types', /^(allowed)?upload(mime|media|content|file)?types?$/],
  ['spaces', /^(allowed)?(data|key)?spaces?$/],
  ['topics', /^(allowed)?(topic(s|pattern)?|channels)/],
  [
    'limits',
    /^((max|rate|disk|memory|events?)?(limit|quota)s?$|rps$|(requests|rate)per|bytes(on|in)|eventsemitted$|subscribers$)/,
  ],
]

/**
 * What Insi calls the restriction that `name` probably means, such as `permissions` for `rights`. If such a field or claim were ignored, it
 * would allow too much.
 */
export function restrictionNamed(name: string): string | undefined {
  const plain = plainName(name)
  return RESTRICTION_NAMES.find(([, others]) => others.test(plain))?.[0]
}

/** In lower case, without separators. */
export function plainName(name: string): string {
  return name.replaceAll(/[\s_-]/g, '').toLowerCase()
}
