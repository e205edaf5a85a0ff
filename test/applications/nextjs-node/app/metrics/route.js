import { register } from 'prom-client'
import '../../weir.js'

export const GET = async () => new Response(await register.metrics())
