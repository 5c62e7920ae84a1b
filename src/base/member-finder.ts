// Finds members of JSON objects by name.

/**
 * Returns a function for the value of the member `name`, which is in snake_case. An exact match takes precedence. Otherwise, case does not
 * matter, and camelCase is accepted too, so that `keyPrefixes` restricts an API key as much as `key_prefixes`.
 */
export function memberFinder(members: Readonly<Record<string, unknown>>): (name: string) => unknown {
  let lowerCaseNames: readonly string[] | undefined
  return (name) => {
    if (Object.hasOwn(members, name)) return members[name]
    // Most requests omit several fields, and an object can have thousands of members.
    lowerCaseNames ??= Object.keys(members).map((member) => member.toLowerCase())
    const wanted = spellingsOf(name)
    const at = lowerCaseNames.findIndex((member) => wanted.includes(member))
    return at === -1 ? undefined : Object.values(members)[at]
  }
}

/** The first of `members` that memberFinder() does not find by any of the names. */
export function unknownMember(members: readonly string[], names: readonly string[]): string | undefined {
  return members.find((member) => knownName(member, names) === undefined)
}

/** The one of `names` by which memberFinder() finds `member`. */
export function knownName(member: string, names: readonly string[]): string | undefined {
  if (names.includes(member)) return member
  const lowerCase = member.toLowerCase()
  return names.find((name) => spellingsOf(name).includes(lowerCase))
}

/** In lower case. */
function spellingsOf(name: string): readonly string[] {
  let found = spellings.get(name)
  if (found === undefined) spellings.set(name, (found = [name, name.replaceAll('_', '')]))
  return found
}

/** Only has the names that the code asks for, not those in requests. */
const spellings = new Map<string, readonly string[]>()
