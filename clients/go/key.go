package weir

import (
	"crypto/sha256"
	"fmt"
	"net"
	"net/netip"
	"strings"
	"unicode/utf8"
)

const maxKeyBytes = 256

// validKey hashes what a node would reject. JSON would turn different binary keys into the same text.
func validKey(key string) string {
	if key != "" && len(key) <= maxKeyBytes && utf8.ValidString(key) {
		return key
	}
	return fmt.Sprintf("sha256:%x", sha256.Sum256([]byte(key)))
}

// AddressKey returns the key of a client's address, as all clients of Weir and {ip/32,64}
// in a rule write it: 192.0.2.1/32, or the network 2001:db8::/64 for IPv6.
// The address may have a port, brackets, a zone and quotes. ok is false if it is no address.
func AddressKey(address string) (key string, ok bool) {
	ip, err := netip.ParseAddr(hostOf(strings.Trim(address, " \t\"'")))
	if err != nil {
		return "", false
	}
	bits := 64
	if ip = ip.Unmap(); ip.Is4() {
		bits = 32
	}
	network, err := ip.Prefix(bits)
	return network.String(), err == nil
}

// hostOf removes the port and the brackets of an address.
func hostOf(address string) string {
	if host, _, err := net.SplitHostPort(address); err == nil {
		return host
	}
	if strings.HasPrefix(address, "[") && strings.HasSuffix(address, "]") {
		return address[1 : len(address)-1]
	}
	// Without brackets, a port is certain only after a complete IPv6 address.
	if host, _, hasColon := strings.CutLast(address, ":"); hasColon {
		if strings.Contains(host, ".") || strings.Count(host, ":") == 7 && !strings.Contains(host, "::") {
			return host
		}
	}
	return address
}
