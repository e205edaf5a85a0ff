/** The words for priorities are part of the protocol between clients and nodes. */
export { PRIORITIES, PRIORITY_HEADER, type Priority } from '../../rules/priority.ts'
