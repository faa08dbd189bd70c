//go:build integration

package nats

import (
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"net"
	"testing"
	"time"

	"github.com/nats-io/nats.go/jetstream"

	"github.com/holdfast-io/holdfast/internal/api/access/accesstest"
	"github.com/holdfast-io/holdfast/internal/program/broker"
	"github.com/holdfast-io/holdfast/internal/testkit/livetest"
)

func TestReaderObeysTheLimitOfPulls(t *testing.T) {
	x := newTrial(t, jetstream.StreamConfig{}, "jetstream: limits { max_request_batch: 2 }")
	x.add(5, "a")
	x.wantOffsets(x.reader(1), 6, "[1 2 3 4 5]")
}

func TestMarkersOfABucketAreTombstones(t *testing.T) {
	x := newTrial(t, jetstream.StreamConfig{}, "")
	bucket, err := x.js.CreateKeyValue(x.ctx, jetstream.KeyValueConfig{Bucket: "b"})
	check(t, err)
	_, err = bucket.Put(x.ctx, "empty", nil)
	check(t, errors.Join(err, bucket.Delete(x.ctx, "deleted"), bucket.Purge(x.ctx, "purged")))
	b, err := x.conn.Bounds(x.ctx, "KV_b", time.Time{})
	check(t, err)
	r, err := x.conn.OpenReader(x.ctx, "source", "KV_b", broker.Position{ID: b.ID, Next: b.First})
	check(t, err)
	defer r.Close()
	if got, err := x.readTo(r, 4); err != nil || len(got) != 3 || got[0].Null || !got[1].Null || !got[2].Null {
		t.Errorf("got %+v and %v, want an empty value and two tombstones", got, err)
	}
}

func TestWriterStopsAtTheRefusedRecord(t *testing.T) {
	x := newTrial(t, jetstream.StreamConfig{MaxMsgSize: 500}, "")
	for remedy, size := range map[string]int{"max_msg_size": 1000, "max_payload": 2 << 20} {
		before := x.bounds(time.Time{}).End[0]
		err := x.write(broker.Record{Key: []byte("a")}, broker.Record{Key: []byte("b"), Value: make([]byte, size)}, broker.Record{Key: []byte("c")})
		wantError(t, err, remedy)
		if refusal, ok := errors.AsType[*broker.RefusedError](err); !ok || refusal.Index != 1 || x.bounds(time.Time{}).End[0] != before+1 {
			t.Errorf("got %#v and %v, want a refusal of the second record, and only the first in the stream", err, x.bounds(time.Time{}))
		}
	}
}

// NATS 2.9 cannot begin with TLS, so a proxy does.
func TestTLSCanComeBeforeTheGreeting(t *testing.T) {
	site := accesstest.NewSite(t)
	x := newTrial(t, jetstream.StreamConfig{}, fmt.Sprintf("tls { cert_file: %q, key_file: %q, timeout: 60 }\nallow_non_tls: true", site.TLSCert, site.TLSKey))
	pair, err := tls.LoadX509KeyPair(site.TLSCert, site.TLSKey)
	check(t, err)
	proxy := tls.NewListener(livetest.Listen(t), &tls.Config{Certificates: []tls.Certificate{pair}})
	behind, err := net.Dial("tcp", x.address)
	check(t, err)
	defer behind.Close()
	go func() {
		if front, err := proxy.Accept(); err == nil {
			defer front.Close()
			go func() { _, _ = io.Copy(behind, front) }()
			_, _ = io.Copy(front, behind)
		}
	}()
	conn, err := Open(broker.Config{Addresses: []string{proxy.Addr().String()}, TLS: site.ClientTLS(), TLSFirst: true})
	check(t, err)
	defer conn.Close()
	check(t, conn.CheckWritable(x.ctx, "s.a"))
}
