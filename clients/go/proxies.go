package weir

import (
	"fmt"
	"net/http"
	"net/netip"
	"slices"
	"strings"
)

// Proxies append to a header, so only a client can write what comes before its last bytes.
const maxProxyHeaderBytes = 512

const addressRemedy = "set RemoteAddr to the last address of its last line, in a handler before the limit"

var (
	proxyHeaders = []string{"X-Forwarded-For", "Forwarded", "X-Real-Ip", "X-Forwarded-Proto", "Via"}
	// RFC 6598. Clouds and overlay networks use it.
	sharedAddresses = netip.MustParsePrefix("100.64.0.0/10")
)

// noteAddressKeys reports a request that counts under the address of a proxy.
func (l *limit) noteAddressKeys(r *http.Request, checks []Check) {
	if !slices.ContainsFunc(proxyHeaders, func(name string) bool { return r.Header[name] != nil }) {
		return
	}
	network, ok := AddressKey(r.RemoteAddr)
	if !ok || !slices.ContainsFunc(checks, func(check Check) bool { return check.Key == network }) || namesAddress(r.Header, network) {
		return
	}
	warned := &l.warnedOfPublicProxy
	// Anybody can send such a header, so a public address must not raise an alert.
	if isPrivate(netip.MustParsePrefix(network).Addr()) {
		warned = &l.warnedOfPrivateProxy
		l.client.untrustedRequests.add()
	}
	if !warned.Load() {
		const text = "A request from %s has the header of a proxy, but the app gets no other address from it. If it is your proxy, all its clients share one limit: let it send X-Forwarded-For, and %s."
		l.warnOnce(r.Context(), warned, fmt.Sprintf(text, hostOf(r.RemoteAddr), addressRemedy))
	}
}

// namesAddress says whether the address with the key network comes from a header of a proxy.
func namesAddress(header http.Header, network string) bool {
	isAddress := func(word string) bool { key, _ := AddressKey(word); return key == network }
	isSeparator := func(r rune) bool { return strings.ContainsRune(" \t,;=\"", r) }
	return slices.ContainsFunc(proxyHeaders, func(name string) bool {
		text := strings.Join(header[name], ",")
		return slices.ContainsFunc(strings.FieldsFunc(text[max(0, len(text)-maxProxyHeaderBytes):], isSeparator), isAddress)
	})
}

// isPrivate takes the first address of a network, which for ::1 is the unspecified one.
func isPrivate(ip netip.Addr) bool {
	return ip.IsPrivate() || ip.IsLoopback() || ip.IsUnspecified() || ip.IsLinkLocalUnicast() || sharedAddresses.Contains(ip)
}
