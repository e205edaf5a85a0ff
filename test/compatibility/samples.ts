import { readdirSync, readFileSync } from 'node:fs'
import { join } from 'node:path'

const FOLDER = join(import.meta.dirname, 'released')

/** Each has a folder with what it wrote. */
export const RELEASES: readonly string[] = readdirSync(FOLDER).sort()

type Three = readonly [string, string, string]

/** The samples that a release wrote. `write-samples.ts` says what their values mean. */
export function samplesOf(release: string) {
  const pathOf = (name: string) => join(FOLDER, release, name)
  const json = <Value>(name: string) => JSON.parse(readFileSync(pathOf(name), 'utf8')) as Value
  const [salts, keyHashes] =
    json<readonly [Three, readonly (readonly [rule: string, key: string, ...Three])[]]>(
      'key-hashes.json',
    )
  const [peers, ringPointDigests, positions, rings, weightsDigest] =
    json<
      readonly [
        readonly string[],
        readonly string[],
        string,
        readonly (readonly [size: number, view: number, lists: string])[],
        number,
      ]
    >('rings.json')
  const [frames, leanFrames, digest, broadcasts = []] =
    json<readonly [readonly string[], readonly string[], string, (readonly string[])?]>(
      'frames.json',
    )
  const [peerId, rulesVersion, ruleNames, reservations] =
    json<readonly [string, string, readonly string[], readonly [...Three, string?]]>(
      'identifiers.json',
    )
  return {
    pathOf,
    salts,
    keyHashes,
    peers,
    ringPointDigests,
    positions,
    rings,
    weightsDigest,
    /** A frame is an array, and its first item is the version. */
    protocolVersion: Number.parseInt(digest.slice(2, 4), 16),
    frames,
    leanFrames,
    digest,
    broadcasts,
    peerId,
    rulesVersion,
    ruleNames,
    reservations,
  }
}
