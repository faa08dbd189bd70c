//go:build integration

package kafka_test

import (
	"bytes"
	"encoding/binary"
	"io"
	"net"
	"net/netip"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/holdfast-io/holdfast/internal/testkit/livetest"
)

// proxy stands before a Kafka. Until it is mended, it closes each connection that names the transactional id of a sink.
type proxy struct {
	address string
	mended  atomic.Bool

	advertised atomic.Pointer[string] // address, or that of a further proxy before this one
}

func startProxy(t *testing.T, target string) *proxy {
	listener := livetest.Listen(t)
	p := &proxy{address: listener.Addr().String()}
	p.advertised.Store(&p.address)
	var running sync.WaitGroup
	t.Cleanup(func() { listener.Close(); running.Wait() })
	running.Go(func() {
		for {
			front, err := listener.Accept()
			if err != nil {
				return
			}
			back, err := new(net.Dialer).DialContext(t.Context(), "tcp", target)
			if err != nil {
				front.Close()
				continue
			}
			running.Go(func() { p.forward(front, back, target) })
			running.Go(func() { p.forward(back, front, target) })
		}
	})
	return p
}

// forward copies frames, with the proxy's address in place of the one that the broker advertises.
func (p *proxy) forward(from, to net.Conn, target string) {
	defer from.Close()
	defer to.Close()
	encode := func(address string) []byte {
		return binary.BigEndian.AppendUint32([]byte("127.0.0.1"), uint32(netip.MustParseAddrPort(address).Port()))
	}
	for {
		var frame bytes.Buffer
		_, err := io.CopyN(&frame, from, 4)
		if err == nil {
			_, err = io.CopyN(&frame, from, int64(binary.BigEndian.Uint32(frame.Bytes())))
		}
		if err != nil || !p.mended.Load() && bytes.Contains(frame.Bytes(), []byte("holdfast.sink.")) {
			return
		}
		if _, err := to.Write(bytes.ReplaceAll(frame.Bytes(), encode(target), encode(*p.advertised.Load()))); err != nil {
			return
		}
	}
}
