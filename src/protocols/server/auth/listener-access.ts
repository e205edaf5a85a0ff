import { isLocalAddress, parseListenAddress } from '../listen-address.ts'
import type { CertificateFiles, TlsListener } from './certificate.ts'

/** The listeners for checks, by the names of their options. */
export type DataListener = 'listen' | 'rls' | 'rlsHttp' | 'redis'

/** The options that say who may use them. */
export interface AccessOptions {
  readonly openAccess?: boolean | undefined
  readonly dataTokenFile?: string | null | undefined
  readonly redisTokenFile?: string | null | undefined
  readonly tls?: CertificateFiles | undefined
  /** Default: all. */
  readonly tlsListeners?: readonly TlsListener[] | undefined
}

/** Whether a listener on TCP accepts only clients with a certificate. */
function needsCertificates(listener: DataListener, options: AccessOptions): boolean {
  const name = listener === 'rlsHttp' ? 'listen' : listener
  return options.tls?.clientCa !== undefined && options.tlsListeners?.includes(name) !== false
}

/** Whether other machines could check without credentials, although that was not chosen. */
export function isExposed(
  listener: DataListener,
  address: string,
  options: AccessOptions,
): boolean {
  if (options.openAccess || isLocalAddress(parseListenAddress(address))) return false
  const hasTokens = options.dataTokenFile || (listener === 'redis' && options.redisTokenFile)
  return !hasTokens && !needsCertificates(listener, options)
}

/**
 * Whether the listener must not open. A gateway that has a certificate for `rls` needs `rlsHttp` for
 * its probes, so that one opens, and refuses all calls.
 */
export function lacksCredentials(
  listener: DataListener,
  address: string,
  options: AccessOptions,
): boolean {
  if (listener === 'rlsHttp' && needsCertificates('rls', options)) return false
  return isExposed(listener, address, options)
}
