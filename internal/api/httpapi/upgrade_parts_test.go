package httpapi

import (
	"net"
	"net/http"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/holdfast-io/holdfast/internal/api/access"
	"github.com/holdfast-io/holdfast/internal/base/duplex"
	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/msg/clientwire"
)

func TestPartsWaitForTheClientAndAnOlderOneGetsNone(t *testing.T) {
	const size = 1 << 20
	for header, want := range map[string]int64{"": size, "true": (clientwire.PartsMax + 1) * clientwire.PartBytes} {
		synctest.Test(t, func(t *testing.T) {
			u, door := newUpgrader(func(_ msg.Partition, c msg.Command) {
				c.Waiter.Answer(msg.Reply{Payload: msg.Payload{Body: make([]byte, size)}})
			})
			near, far := net.Pipe()
			conn, upgrade := duplex.New(near), newRequest(http.MethodGet, clientwire.Path)
			defer conn.Close()
			upgrade.Header.Set(clientwire.HeaderParts, header)
			go u.serve(far, upgrade, access.Pass{}, door.Broken())
			var got atomic.Int64
			var ended atomic.Bool
			go func() {
				defer ended.Store(true)
				_ = conn.Run(2*size, func(body []byte) error {
					var a clientwire.Answer
					err := a.Decode(body)
					got.Add(int64(len(a.Payload.Body)))
					return err
				})
			}()
			conn.Send(addCall(1).Append)
			synctest.Wait()
			conn.Send((&clientwire.Request{Kind: clientwire.KindTaken}).Append)
			for range 2 * silentBeats {
				conn.Ping()
				time.Sleep(beatEvery)
			}
			if got.Load() != want || ended.Load() != (want < size) {
				t.Errorf("header %q: got %d bytes, want %d; the connection has ended: %v", header, got.Load(), want, ended.Load())
			}
		})
	}
}
