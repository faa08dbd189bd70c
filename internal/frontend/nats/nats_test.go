package nats

import (
	"context"
	"errors"
	"net"
	"testing"

	"github.com/nats-io/nats.go/jetstream"
	"go.uber.org/goleak"

	"github.com/holdfast-io/holdfast/internal/program/broker"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

func TestDeletedMessagesInsideAStreamAreGaps(t *testing.T) {
	for _, storage := range []jetstream.StorageType{jetstream.FileStorage, jetstream.MemoryStorage} {
		t.Run(storage.String(), func(t *testing.T) {
			x := newTrial(t, jetstream.StreamConfig{Storage: storage}, "")
			x.add(8, "a")
			third, err := x.stream.GetMsg(x.ctx, 3)
			check(t, err)
			for _, sequence := range []uint64{2, 3, 5, 7, 8} {
				check(t, x.stream.DeleteMsg(x.ctx, sequence))
			}
			if got := x.bounds(third.Time); got.First[0] != 4 || got.End[0] != 9 {
				t.Errorf("got %v since the third message, want 4 and 9", got)
			}
			x.wantOffsets(x.reader(3), 9, "[4 6]")
			r := x.reader()
			x.wantOffsets(r, 9, "[1 4 6]")
			x.add(1, "a")
			x.wantOffsets(r, 10, "[9]")
		})
	}
}

func TestSilentServerHoldsNoCaller(t *testing.T) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	check(t, err)
	defer l.Close()
	conn, err := Open(broker.Config{Addresses: []string{l.Addr().String()}})
	check(t, err)
	ctx, cancel := context.WithCancel(t.Context())
	for _, interrupt := range []func(){cancel, conn.Close} {
		ended := make(chan error)
		go func() { ended <- conn.CheckWritable(ctx, "s") }()
		socket, err := l.Accept()
		check(t, err)
		interrupt()
		if err := <-ended; !errors.Is(err, context.Canceled) {
			t.Errorf("got %v, want a cancelled call", err)
		}
		socket.Close()
		ctx = t.Context()
	}
}
