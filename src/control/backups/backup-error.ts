/**
 * Why a backup is not restored.
 *
 * - `truncated`: it ends too early.
 * - `damaged`: it is no backup, or was modified.
 * - `version`: a later release has written it in another format.
 * - `foreign`: it belongs to a cluster with another secret, whose keys have other hashes.
 * - `future`: the clock of its writer was ahead of this one.
 * - `old`: the cluster may have forgotten that limits in it were removed.
 */
export type BackupRefusalReason = 'truncated' | 'damaged' | 'version' | 'foreign' | 'future' | 'old'

/** A backup that cannot be used. Nothing has changed. */
export class InvalidBackupError extends Error {
  override readonly name = 'InvalidBackupError'
  readonly reason: BackupRefusalReason

  constructor(reason: BackupRefusalReason, message: string) {
    super(message)
    this.reason = reason
  }
}

/** The members cannot give a complete backup, or confirm a restore. The message says why and what to do. */
export class ClusterNotReadyError extends Error {
  override readonly name = 'ClusterNotReadyError'
  /** Whether waiting does not help. */
  readonly isLasting: boolean

  constructor(message: string, { isLasting = false } = {}) {
    super(message)
    this.isLasting = isLasting
  }
}

/** The node starts again with the hashes of a backup, so the request has to be repeated. */
export class HashesChangingError extends ClusterNotReadyError {
  constructor() {
    super('the nodes take the hashes of this backup, whose key had other line ends: try again')
  }
}

/** Whether a later attempt may succeed. */
export function mayPass(error: unknown): boolean {
  return error instanceof ClusterNotReadyError && !error.isLasting
}

export function noAnswerError(names: readonly string[]): ClusterNotReadyError {
  return new ClusterNotReadyError(`${listNames(names)} did not answer: see "weir doctor"`)
}

export function changingError(): ClusterNotReadyError {
  return new ClusterNotReadyError(
    'members or rules keep changing: try again after the deployment, or with a longer --timeout',
  )
}

const NAMES_MAX = 10

export function listNames(names: readonly string[]): string {
  const rest = names.length > NAMES_MAX ? ` and ${names.length - NAMES_MAX} more` : ''
  return `${names.toSorted().slice(0, NAMES_MAX).join(', ')}${rest}`
}
