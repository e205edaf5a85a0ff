//go:build unix && !aix

package weir

import (
	"net"
	"syscall"
)

// isClosedByPeer looks at an idle connection, without waiting. The client learns of the end
// in another goroutine, which may not have run yet. Unread data is an end, too: a 408, or an alert of TLS.
func isClosedByPeer(connection net.Conn) (closed bool) {
	socket, ok := connection.(syscall.Conn)
	if !ok {
		return false
	}
	raw, err := socket.SyscallConn()
	if err == nil {
		err = raw.Control(func(descriptor uintptr) {
			var first [1]byte
			_, _, err := syscall.Recvfrom(int(descriptor), first[:], syscall.MSG_PEEK|syscall.MSG_DONTWAIT)
			closed = err != syscall.EAGAIN
		})
	}
	return closed || err != nil
}

// openFilesLimit is how many files the process may open, or 0 if that is unknown.
func openFilesLimit() uint64 {
	var limit syscall.Rlimit
	if syscall.Getrlimit(syscall.RLIMIT_NOFILE, &limit) != nil {
		return 0
	}
	return uint64(limit.Cur)
}
