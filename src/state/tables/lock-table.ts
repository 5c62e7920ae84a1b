// How far the latest large commit of each tenant is. See docs/architecture/large-commands.md.
import { boolean, choice, struct } from '../../base/binary-fields.ts'
import type { ValueOf } from '../../base/binary-fields.ts'
import { InsiError } from '../../base/errors.ts'
import { lockKey } from '../../storage/keyspace.ts'
import type { TenantId } from '../commands/commands.ts'
import { shortText, uint32, uint48 } from '../commands/fixed-size-fields.ts'
import { RowTable } from './row-table.ts'

const lockRow = struct({
  /** 0 if the tenant has never had a large commit. */
  id: uint48,
  space: choice(['value', 'cache']),
  /** Of the request whose reply is staged. */
  name: shortText,
  phase: choice(['free', 'staging', 'applying']),
  isDecided: boolean,
  /** The other space has a lock with the same ID. That of the values decides. */
  isMixed: boolean,
  /** Several parts change keys, so watchers cannot get the changes together. */
  isSplit: boolean,
  evict: boolean,
  /** The staged records from `next` up to `count` are left. Those from `partCount` on are the reply. */
  next: uint32,
  partCount: uint32,
  count: uint32,
  /** The latest revision that was only a part of a command. */
  splitRevision: uint48,
})
export type Lock = ValueOf<typeof lockRow>

/** A read has met a large commit that is only partly applied. */
export class HalfApplied extends InsiError {
  constructor() {
    super('OVERLOADED', 'A large command of this tenant is still running. Nothing was changed')
  }
}

export class LockTable extends RowTable<Lock> {
  constructor() {
    super(lockKey, lockRow)
  }

  /** As seen by the transaction. */
  isLocked(tenantId: TenantId): boolean {
    return this.get(tenantId).phase !== 'free'
  }

  /** As seen by readers, who can find a batch in the store before it is committed here. */
  phaseOf(tenantId: TenantId): Lock['phase'] {
    const [before, after] = [this.committed(tenantId).phase, this.get(tenantId).phase]
    return after === 'applying' || before === 'free' ? after : before
  }
}
