export async function register() {
  // Webpack also compiles this file for the edge runtime, and drops the import only in this form.
  if (process.env.NEXT_RUNTIME === 'nodejs') await import('./hand-over.js')
}
