import type { YamlDocument } from '../../base/documents/yaml-document.ts'

export interface ConfigOptions {
  /** Whether several files can have limits for one domain. */
  readonly mergesDomains: boolean
}

/** A file, or what a server has sent. */
export interface ConfigSource {
  /** Its name in errors. */
  readonly source: string
  readonly document: YamlDocument
}

export interface ConfigOrigin extends ConfigOptions {
  /** A file, a folder, or the URL of a server. */
  readonly path: string
  /** What the server has sent. Null: nothing yet. Absent: there is no server. */
  readonly received?: readonly ConfigSource[] | null
}
