/** The part of `xsalsa20` 1.2.0 that `KeyringProtector` uses. The package has no types. */
declare module 'xsalsa20' {
  export default function xsalsa20(
    nonce: Uint8Array,
    key: Uint8Array,
  ): {
    /** Encrypts or decrypts the next bytes of the stream. */
    update(bytes: Uint8Array): Uint8Array
    /** Frees the state of the cipher, which the garbage collector does not do. */
    finalize(): void
  }
}
