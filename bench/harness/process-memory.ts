import { readFileSync } from 'node:fs'

/** `VmHWM` is the most that a process has used. `VmRSS` is what it uses now, and `RssAnon` the same without files. */
export type MemoryField = 'VmHWM' | 'VmRSS' | 'RssAnon'

export function megabytesOf(pid: number, field: MemoryField): number {
  return megabytesIn(readFileSync(`/proc/${pid}/status`, 'utf8'), field)
}

/** The line is `VmHWM:	  123456 kB`, in units of 1,024 bytes. */
export function megabytesIn(status: string, field: MemoryField): number {
  const line = status.split('\n').find((one) => one.startsWith(`${field}:`)) ?? ''
  return (Number(/(\d+) kB$/.exec(line)?.[1]) * 1_024) / 1e6
}
