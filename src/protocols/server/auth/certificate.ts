import { createPrivateKey, type KeyObject, X509Certificate } from 'node:crypto'
import { createSecureContext, type TlsOptions } from 'node:tls'
import { readPem } from './pem.ts'

/** PEM files of a server that speaks TLS. */
export interface CertificateFiles {
  /**
   * The certificate, followed by the intermediate certificates up to the authority that clients
   * know.
   */
  readonly cert: string
  readonly key: string
  /** If given, only clients with a certificate from this authority can connect. */
  readonly clientCa?: string | undefined
}

/** The listeners that can use TLS, by the names of their options. */
export const TLS_LISTENERS = ['listen', 'rls', 'redis', 'admin'] as const
export type TlsListener = (typeof TLS_LISTENERS)[number]

/** The options of Node's TLS server. */
export interface Certificate
  extends Required<Pick<TlsOptions, 'cert' | 'key'>>,
    Pick<TlsOptions, 'ca' | 'requestCert' | 'rejectUnauthorized'> {}

/** @throws Error that names the unusable file, or says that certificate and key do not match. */
export async function readCertificate(files: CertificateFiles): Promise<Certificate> {
  const [cert, key] = await Promise.all([
    readPem('certificate', files.cert, 'CERTIFICATE'),
    readPem('private key', files.key, 'PRIVATE KEY'),
  ])
  const ca =
    files.clientCa === undefined
      ? undefined
      : await readPem('client authority', files.clientCa, 'CERTIFICATE')
  const certificate = {
    cert,
    key,
    ...(ca !== undefined && { ca, requestCert: true, rejectUnauthorized: true }),
  }
  const problem = findProblem(cert, key)
  if (problem !== undefined) {
    throw new Error(`certificate ${files.cert} with private key ${files.key}: ${problem}`)
  }
  try {
    createSecureContext(certificate)
  } catch (cause) {
    throw new Error(`certificate ${files.cert} with private key ${files.key}: cannot be used`, {
      cause,
    })
  }
  return certificate
}

/** Says why the key does not belong to the first certificate. */
function findProblem(cert: string, key: string): string | undefined {
  if (key.includes('ENCRYPTED')) {
    return 'the key has a passphrase; remove it with "openssl pkey -in KEY -out NEW_KEY"'
  }
  let privateKey: KeyObject
  try {
    privateKey = createPrivateKey(key)
  } catch {
    return 'the key is damaged; copy the file again'
  }
  const chain = cert.split(/(?=-----BEGIN)/).map((section) => new X509Certificate(section))
  const own = chain.findIndex((certificate) => certificate.checkPrivateKey(privateKey))
  if (own === 0) return undefined
  return own < 0
    ? 'do not match; give the key that belongs to this certificate'
    : `the certificate of this key is number ${own + 1} in the file; put it first`
}

/** The date in the certificate on which it expires. */
export function validUntil({ cert }: Certificate): string {
  return new X509Certificate(String(cert)).validTo
}
