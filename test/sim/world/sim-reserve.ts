// Mounts a simulated disk with a disk reserve, like a real node.
import type { Clock } from '../../../src/base/clock.ts'
import { silentLog } from '../../../src/base/log.ts'
import type { Random } from '../../../src/base/random.ts'
import { DiskReserve, reservedDisk } from '../../../src/storage/disk-reserve.ts'
import type { Disk } from '../../../src/storage/disk.ts'
import type { SimDisk } from './sim-disk.ts'

export async function mountWithReserve(
  hardware: SimDisk,
  surroundings: { readonly clock: Clock; readonly random: Random },
): Promise<{ readonly disk: Disk; readonly reserve: DiskReserve }> {
  const disk = hardware.mount()
  const reserve = await DiskReserve.open({ disk, ...surroundings, log: silentLog })
  reserve.start()
  return { disk: reservedDisk(disk, reserve), reserve }
}
