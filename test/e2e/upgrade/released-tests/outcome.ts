/** How one test of a release has ended. */
export interface Outcome {
  /** Its file, groups and title, joined by ` > `. An error outside of tests has no title. */
  readonly name: string
  readonly state: 'passed' | 'failed' | 'skipped'
  /** Why it has failed or was skipped. */
  readonly message: string
}
