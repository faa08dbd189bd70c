package post

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"slices"
	"strings"
	"time"
)

// This file keeps the URLs of customers out of the operator's network.

// specialRanges has the ranges of IANA's registries for special purposes, multicast, the platform address of
// Azure, and all of IPv6 outside 2000::/3. Teredo is in 2001::/23, and 6to4 is 2002::/16.
const specialRanges = `0.0.0.0/8 10.0.0.0/8 100.64.0.0/10 127.0.0.0/8 168.63.129.16/32 169.254.0.0/16 172.16.0.0/12
	192.0.0.0/24 192.0.2.0/24 192.31.196.0/24 192.52.193.0/24 192.88.99.0/24 192.168.0.0/16 192.175.48.0/24
	198.18.0.0/15 198.51.100.0/24 203.0.113.0/24 224.0.0.0/3
	::/3 2001::/23 2001:db8::/32 2002::/16 2620:4f:8000::/48 3ffe::/16 3fff::/20 4000::/2 8000::/1`

// addressesTriedMax leaves each address of a host a useful share of connectTimeout.
const addressesTriedMax = 4

// isSpecial reports whether an address is not public. A mapped address, or one of NAT64, counts as its IPv4 address.
func isSpecial(address netip.Addr) bool {
	if !address.IsValid() || address.Zone() != "" {
		return true
	}
	if address.Is4In6() || netip.MustParsePrefix("64:ff9b::/96").Contains(address) {
		address = netip.AddrFrom4([4]byte(address.AsSlice()[12:]))
	}
	return slices.ContainsFunc(strings.Fields(specialRanges), func(r string) bool { return netip.MustParsePrefix(r).Contains(address) })
}

var errNotPublic = errors.New("is not public")

// notPublic leaves out the addresses of a name, because customers may see the error.
func notPublic(host string) error {
	return fmt.Errorf("the address of %.100q %w: change the url, or start the server with a prefix of it in --allow-endpoint", host, errNotPublic)
}

// dialPublic resolves a host once, and dials its addresses if all are public.
func (c *Config) dialPublic(ctx context.Context, network, target string) (conn net.Conn, err error) {
	ctx, cancel := context.WithTimeout(ctx, connectTimeout)
	defer cancel()

	host, port, _ := net.SplitHostPort(target) // the transport has joined them
	addresses, err := c.Resolve(ctx, "ip", host)
	if err != nil {
		return nil, err
	}
	if len(addresses) == 0 || slices.ContainsFunc(addresses, isSpecial) {
		return nil, notPublic(host)
	}

	if len(addresses) > addressesTriedMax { // the last one is of the other family, if there are two
		addresses = slices.Concat(addresses[:addressesTriedMax-1], addresses[len(addresses)-1:])
	}

	// Dial the checked addresses, because the name could resolve to others now. Each gets an equal share of the time.
	for _, address := range addresses {
		share, cancel := context.WithTimeout(ctx, connectTimeout/time.Duration(len(addresses)))
		conn, err = c.Dial(share, network, net.JoinHostPort(address.Unmap().String(), port))
		cancel()
		if err == nil {
			break
		}
	}
	return conn, err
}
