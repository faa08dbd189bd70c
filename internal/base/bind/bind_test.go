package bind

import (
	"context"
	"net"
	"slices"
	"syscall"
	"testing"
)

func TestAllInterfacesAreOnlyForAnAddressThatTheMachineLacks(t *testing.T) {
	for _, c := range []struct {
		address string
		refusal error
		want    []string
	}{
		{"127.0.0.1:7071", nil, []string{"127.0.0.1:7071"}},
		{"localhost:7071", nil, []string{"localhost:7071"}},
		{"192.0.2.1:7071", nil, []string{"192.0.2.1:7071"}},
		{"192.0.2.1:7071", syscall.EADDRINUSE, []string{"192.0.2.1:7071"}},
		{"192.0.2.1:7071", syscall.EADDRNOTAVAIL, []string{"192.0.2.1:7071", ":7071"}},
		{"192.0.2.1:7071", &net.DNSError{IsNotFound: true}, []string{"192.0.2.1:7071", ":7071"}},
	} {
		var got []string
		_, _ = Advertised(t.Context(), func(_ context.Context, _, address string) (net.Listener, error) {
			got = append(got, address)
			return nil, c.refusal
		}, c.address)
		if !slices.Equal(got, c.want) {
			t.Errorf("%s with %v: tried %q, want %q", c.address, c.refusal, got, c.want)
		}
	}
}
