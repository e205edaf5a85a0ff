import type { Server } from 'node:net'
import { Server as TlsServer } from 'node:tls'
import type { Logger } from 'pino'
import { FileWatcher, fileVersionOf } from '../../../base/file-watcher.ts'
import { BearerTokens } from '../../../base/options/bearer-token.ts'
import {
  type Certificate,
  type CertificateFiles,
  readCertificate,
  validUntil,
} from './certificate.ts'
import { readTokens } from './token-file.ts'

/** Secrets are only ever given as files. */
export interface CredentialFiles {
  /** Tokens that grant access to the admin server, one per line. */
  readonly adminToken?: string | undefined
  /** Tokens that grant access to the listeners for checks, one per line. */
  readonly dataToken?: string | undefined
  /** Tokens that grant access to the listener for Redis clients, one per line. */
  readonly redisToken?: string | undefined
  /** If given, servers on TCP speak TLS. Unix sockets never do. */
  readonly certificate?: CertificateFiles | undefined
}

/** A certificate and its key are written one after the other, and must be read together. */
const TOGETHER_MS = 500

const TOKEN_LISTENERS = ['admin', 'data', 'redis'] as const
type TokenListener = (typeof TOKEN_LISTENERS)[number]

/**
 * The certificate of all servers, and the tokens of those that need one. The files are read again
 * when they change and when `renew` is called. If a new file is invalid, the error is logged and
 * the previous contents stay in use. Open connections stay open.
 */
export class Credentials {
  readonly #files: CredentialFiles
  readonly #log: Logger
  readonly #servers = new Set<TlsServer>()
  readonly #tokens = new Map<TokenListener, BearerTokens>()
  readonly #onTokensRenewed: (() => void)[] = []
  #watchers: readonly FileWatcher[] = []
  #timer: NodeJS.Timeout | undefined
  #certificate: Certificate | undefined
  #renewal: Promise<void> = Promise.resolve()

  /** @throws Error that names the unusable file. */
  static async read(files: CredentialFiles, log: Logger): Promise<Credentials> {
    const credentials = new Credentials(files, log)
    const paths = credentials.#paths()
    const versions = await Promise.all(paths.map(fileVersionOf))
    for (const listener of TOKEN_LISTENERS) await credentials.#readTokens(listener)
    await credentials.#readCertificate()
    const onChange = () => credentials.#renewSoon()
    credentials.#watchers = paths.map(
      (path, at) => new FileWatcher(path, { readVersion: versions[at], onChange }),
    )
    return credentials
  }

  private constructor(files: CredentialFiles, log: Logger) {
    this.#files = files
    this.#log = log
  }

  get adminTokens(): BearerTokens | undefined {
    return this.#tokens.get('admin')
  }

  get dataTokens(): BearerTokens | undefined {
    return this.#tokens.get('data')
  }

  get redisTokens(): BearerTokens | undefined {
    return this.#tokens.get('redis')
  }

  get certificate(): Certificate | undefined {
    return this.#certificate
  }

  /** The server gets every new certificate from now on. */
  addServer(server: Server): void {
    if (server instanceof TlsServer) this.#servers.add(server)
  }

  /** Calls back whenever the tokens were read again. */
  onTokensRenewed(callback: () => void): void {
    this.#onTokensRenewed.push(callback)
  }

  /** Reads all files again. Never rejects. Concurrent calls run one after the other. */
  renew(): Promise<void> {
    this.#renewal = this.#renewal.then(async () => {
      for (const listener of TOKEN_LISTENERS) {
        await this.#tryRenew(`${listener} token`, () => this.#readTokens(listener))
      }
      for (const callback of this.#onTokensRenewed) callback()
      await this.#tryRenew('certificate', () => this.#readCertificate())
    })
    return this.#renewal
  }

  close(): void {
    for (const watcher of this.#watchers) watcher.close()
    clearTimeout(this.#timer)
    this.#servers.clear()
  }

  #renewSoon(): void {
    clearTimeout(this.#timer)
    this.#timer = setTimeout(() => void this.renew(), TOGETHER_MS).unref()
  }

  #paths(): string[] {
    const { adminToken, dataToken, redisToken, certificate } = this.#files
    const { cert, key, clientCa } = certificate ?? {}
    return [adminToken, dataToken, redisToken, cert, key, clientCa].filter(
      (path) => path !== undefined,
    )
  }

  async #tryRenew(what: string, read: () => Promise<object>): Promise<void> {
    try {
      const logFields = await read()
      if (Object.keys(logFields).length > 0) {
        this.#log.info({ event: 'credentials_renewed', what, ...logFields })
      }
    } catch (error) {
      this.#log.error(
        { event: 'credentials_refused', what, err: error },
        'the new files are not usable: the previous ones stay in use',
      )
    }
  }

  /** Like the next one, returns the fields for the log, or no fields if no file is configured. */
  async #readTokens(listener: TokenListener): Promise<object> {
    const path = this.#files[`${listener}Token`]
    if (path === undefined) return {}
    const choice = listener === 'data' ? ', or set openAccess in its place' : ''
    const ifMissing = ` (write a token into it, such as one of "openssl rand -hex 32", and give that to the callers first${choice})`
    const tokens = await readTokens(path, `${listener} token file ${path}`, ifMissing)
    this.#tokens.set(listener, new BearerTokens(tokens))
    return { tokens: tokens.length }
  }

  async #readCertificate(): Promise<object> {
    const { certificate: files } = this.#files
    if (files === undefined) return {}
    const certificate = await readCertificate(files)
    for (const server of this.#servers) server.setSecureContext(certificate)
    this.#certificate = certificate
    return { validUntil: validUntil(certificate) }
  }
}
