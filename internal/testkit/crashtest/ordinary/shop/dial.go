package shop

import (
	"context"
	"io"
	"net"
	"net/http"
	"slices"
	"strings"

	"github.com/holdfast-io/holdfast"
	"github.com/holdfast-io/holdfast/client"
)

func (d *Day) addressesFrom(first int) []string {
	return slices.Concat(d.Addresses[first:], d.Addresses[:first])
}

// dial returns a client that knows all addresses, and begins with one of them.
func (d *Day) dial(first int) *holdfast.Client {
	return holdfast.Dial(strings.Join(d.addressesFrom(first), ","))
}

// dialBalancer returns a client whose connections go to the first server that accepts them, as through a TCP load
// balancer. It knows one address, so its waiting request cannot leave a server that stops.
func (d *Day) dialBalancer(first int) *holdfast.Client {
	connect := func(ctx context.Context, network, _ string) (conn net.Conn, err error) {
		for _, address := range d.addressesFrom(first) {
			if conn, err = new(net.Dialer).DialContext(ctx, network, address); err == nil {
				break
			}
		}
		return conn, err
	}
	web := &http.Client{Transport: &http.Transport{DialContext: connect, DisableKeepAlives: true}}
	return holdfast.Dial(d.Addresses[first], client.WithHTTPClient(web))
}

func hangUp(c *holdfast.Client) {
	if conn, ok := c.Conn().(io.Closer); ok {
		_ = conn.Close() // No request is open.
	}
}
