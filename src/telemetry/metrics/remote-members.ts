import type { Replica } from '../../../cluster/replica.ts'

/**
 * Returns a function that says whether the member with a name is in another region. It runs for every
 * check, so it reads the members only when the ring or a description has changed.
 */
export function remoteNameMatcher({
  membership,
  peerMetadata,
  regions,
}: Replica): (name: string) => boolean {
  let placement: unknown
  let revision = -1
  let names = new Set<string | undefined>()
  return (name: string): boolean => {
    if (placement !== membership.placement || revision !== peerMetadata.revision) {
      placement = membership.placement
      revision = peerMetadata.revision
      const remote = membership.placement.members.filter((id) => regions.isRemote(id))
      names = new Set(remote.map((id) => membership.record(id)?.name))
    }
    return names.has(name)
  }
}
