//go:build !unix || aix

package weir

import "net"

// isClosedByPeer cannot look at a socket on this system. The client still drops the
// connections whose end it has read.
func isClosedByPeer(net.Conn) bool { return false }

// openFilesLimit is unknown on this system.
func openFilesLimit() uint64 { return 0 }
