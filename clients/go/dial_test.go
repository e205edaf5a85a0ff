package weir

import (
	"context"
	"errors"
	"net"
	"strings"
	"testing"
	"time"
)

func TestTheLastAddressIsUsedIfALookUpFailsOrIsSlow(t *testing.T) {
	for name, pause := range map[string]time.Duration{"fails": 0, "is slow": time.Hour} {
		t.Run(name, func(t *testing.T) {
			address := silentAddress(t)
			ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
			defer cancel()
			d := &dialer{network: "tcp", address: strings.Replace(address, "127.0.0.1", "localhost", 1)}
			first, err := d.dial(ctx)
			if err != nil {
				t.Fatal(err)
			}
			first.Close()
			d.address = strings.Replace(address, "127.0.0.1", "weir.test", 1)
			d.resolver = &net.Resolver{PreferGo: true, Dial: func(context.Context, string, string) (net.Conn, error) {
				select {
				case <-time.After(pause):
				case <-ctx.Done():
				}
				return nil, errors.New("no name server")
			}}
			second, err := d.dial(ctx)
			if err != nil {
				t.Fatal(err)
			}
			second.Close()
		})
	}
}
