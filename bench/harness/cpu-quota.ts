import { existsSync, mkdirSync, rmdirSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'

const GROUPS = '/sys/fs/cgroup'
const IS_VERSION_1 = existsSync(join(GROUPS, 'cpu/cpu.cfs_quota_us'))
const PERIOD_US = 100_000
let created = 0

/** A control group of Linux that limits the processor time of its programs, as Kubernetes does. */
export class CpuQuota {
  readonly #folder: string

  private constructor(folder: string) {
    this.#folder = folder
  }

  /** Returns the group, or why it cannot be created. */
  static create(cores: number): CpuQuota | string {
    const name = `weir-bench-${process.pid}-${created++}`
    const quota = new CpuQuota(join(GROUPS, IS_VERSION_1 ? 'cpu' : '', name))
    try {
      mkdirSync(quota.#folder)
      quota.set(cores)
      return quota
    } catch (error) {
      quota.remove()
      return `no control group can be created: ${(error as Error).message}`
    }
  }

  set(cores: number): void {
    const quotaUs = Math.round(cores * PERIOD_US)
    if (IS_VERSION_1) this.#write('cpu.cfs_quota_us', `${quotaUs}`)
    else this.#write('cpu.max', `${quotaUs} ${PERIOD_US}`)
  }

  /** The words to put before a command so that it runs in the group. */
  get prefix(): readonly string[] {
    return ['sh', '-c', `echo $$ >${join(this.#folder, 'cgroup.procs')} && exec "$@"`, 'sh']
  }

  /** All programs of the group must have ended. */
  remove(): void {
    if (existsSync(this.#folder)) rmdirSync(this.#folder)
  }

  #write(file: string, text: string): void {
    writeFileSync(join(this.#folder, file), text, { flag: 'r+' })
  }
}
