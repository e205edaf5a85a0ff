import { mkdtempSync, readdirSync, readFileSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { upgradedRules } from './upgrade-steps.ts'

const FOLDER = join(import.meta.dirname, 'released')

/** Each has a folder with what it wrote. */
export const RELEASES: readonly string[] = readdirSync(FOLDER).sort()

export const LAST_RELEASE = RELEASES.at(-1) as string

/** The releases from this one on. */
export function releasesSince(first: string): readonly string[] {
  return RELEASES.slice(RELEASES.indexOf(first))
}

/** The id of a reservation lasts an hour at most, so nodes do not read the form of earlier releases. */
export const RELEASES_WITH_RESERVATIONS = releasesSince('0.3.0')

type Three = readonly [string, string, string]
type Ring = readonly [size: number, view: number, lists: string]

/** The samples that a release wrote. `write-samples.ts` says what their values mean. */
export function samplesOf(release: string) {
  const pathOf = (name: string) => join(FOLDER, release, name)
  const json = <Value>(name: string) => JSON.parse(readFileSync(pathOf(name), 'utf8')) as Value
  const [salts, keyHashes] =
    json<readonly [Three, readonly (readonly [rule: string, key: string, ...Three])[]]>(
      'key-hashes.json',
    )
  const [peers, ringPointDigests, positions, rings, , ringsWithCapacities = []] =
    json<
      readonly [
        readonly string[],
        readonly string[],
        string,
        readonly Ring[],
        unknown,
        (readonly Ring[])?,
      ]
    >('rings.json')
  const [peerId, rulesVersion, ruleNames, reservations] =
    json<readonly [string, string, readonly string[], readonly [...Three, string?]]>(
      'identifiers.json',
    )
  return {
    pathOf,
    json,
    salts,
    keyHashes,
    peers,
    ringPointDigests,
    positions,
    rings,
    ringsWithCapacities,
    peerId,
    rulesVersion,
    ruleNames,
    reservations,
  }
}

/** A copy of a rules file of the release, after the upgrade steps. Each run of tests removes its temporary files. */
export function rulesFileOf(release: string, name = 'rules.yaml'): string {
  const file = join(mkdtempSync(join(tmpdir(), 'weir-rules-')), name)
  writeFileSync(file, upgradedRules(readFileSync(join(FOLDER, release, name), 'utf8')))
  return file
}

/** Snapshots have frames of the first release, and peers send those of the last one. */
export const RELEASES_WITH_FRAMES = ['0.1.0', LAST_RELEASE] as const

/** Up to release 0.8.0, these are `weights` and `local-sync`. */
const RESERVED_KINDS = [8, 9]

/** A frame is an array that begins with its version and its kind. Its header has three bytes from 16 items on. */
export function headOf(frame: string): { readonly version: number; readonly kind: number } {
  const [version = -1, kind = -1] = Buffer.from(frame.replace(/^(?:9.|dc.{4})/, ''), 'hex')
  return { version, kind }
}

export function framesOf(release: string) {
  const [full, lean, digest, broadcasts = []] =
    samplesOf(release).json<
      readonly [readonly string[], readonly string[], string, (readonly string[])?]
    >('frames.json')
  const isReserved = (frame: string) => RESERVED_KINDS.includes(headOf(frame).kind)
  return {
    protocolVersion: headOf(digest).version,
    frames: full.filter((frame) => !isReserved(frame)),
    leanFrames: lean.filter((frame) => !isReserved(frame)),
    reservedFrames: [...full, ...lean].filter(isReserved),
    digest,
    broadcasts,
  }
}

/** The lines of a list of the last release's public surface. */
export function releasedList(name: string): string[] {
  return readFileSync(join(FOLDER, LAST_RELEASE, `${name}.txt`), 'utf8')
    .trimEnd()
    .split('\n')
}
