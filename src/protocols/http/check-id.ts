/** In a check, its id. A node counts a check once, however often it gets the id. */
export const CHECK_ID_HEADER = 'weir-check-id'
/** In a response: the node asks for such ids, because the check has passed a proxy. */
export const USE_IDS_HEADER = 'weir-use-ids'
