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
