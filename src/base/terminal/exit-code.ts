import { printable } from './printable.ts'

/**
 * Exit codes of the command. They are stable, because scripts rely on them. `docs/reference/cli.md`
 * explains each.
 */
export const EXIT_CODES = {
  /** Success; for `check` and `gate`: allowed. */
  ok: 0,
  /** Unexpected error. */
  failure: 1,
  /** The command line is not valid. */
  usage: 2,
  /** Options, rules or files are not valid. */
  configuration: 3,
  /** No node answered at the address. */
  unreachable: 4,
  /** `check`, `gate`: denied, because a limit is reached; `peek`: nothing is left. */
  denied: 5,
  /** The node answered with an error. */
  rejected: 6,
  /** `doctor`: a check found a problem; `keyring wait`: some nodes have other keys; `invoices`: a figure is doubtful. */
  unwell: 7,
} as const

export type ExitCode = keyof typeof EXIT_CODES

/**
 * An error without a stack trace: a message for the user and an exit code for scripts. The message has
 * one line, unless it is given as a list.
 */
export class CommandError extends Error {
  override readonly name = 'CommandError'
  readonly exit: ExitCode

  constructor(
    message: string | readonly string[],
    options: ErrorOptions & { readonly exit: ExitCode },
  ) {
    super([message].flat().map(printable).join('\n'), options)
    this.exit = options.exit
  }
}
