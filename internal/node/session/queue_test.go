package session

import (
	"errors"
	"net"
	"slices"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/holdfast-io/holdfast/internal/msg/remote"
)

func TestQueuedFramesKeepTheirOrderAndWaitForPermission(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		a, b := net.Pipe()
		from, to := NewConn(a, BytesMax, time.Hour), NewConn(b, BytesMax, time.Hour)
		defer from.End()
		from.setWindow(4)
		to.setWindow(4)
		var allowed atomic.Bool
		from.WriteOnlyWhile(allowed.Load)
		got, want := make(chan FrameType, 9), []FrameType{FrameTask, FrameTask, FrameCancel, FrameTask, FrameTaken}
		go func() { _ = from.Receive(nil) }()
		go func() { _ = to.Receive(func(t FrameType, _ []byte) error { got <- t; return nil }) }()
		for _, t := range want {
			from.Queue(t, &remote.Goodbye{Reason: "more than the credit"})
		}
		if time.Sleep(time.Second); len(got) > 0 {
			t.Error("a frame was written without permission")
		}
		allowed.Store(true)
		if list := []FrameType{<-got, <-got, <-got, <-got, <-got}; !slices.Equal(list, want) {
			t.Errorf("got %v, want %v", list, want)
		}
	})
}

// slowLink reads 64 KiB in a second.
type slowLink struct{ net.Conn }

func (l slowLink) Read(b []byte) (int, error) {
	time.Sleep(time.Second)
	return l.Conn.Read(b[:min(len(b), 64<<10)])
}

func TestLargeFrameCrossesASlowLink(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const size = 3 << 20 // takes longer than the lease and than writeTime
		a, b := net.Pipe()
		from, to := NewConn(a, BytesMax, time.Hour), NewConn(slowLink{b}, BytesMax, LeaseDefault)
		defer from.End()
		go func() { _ = from.Receive(nil) }()
		_ = from.SendBody(FrameNode, func(b []byte) []byte { return append(b, make([]byte, size)...) })
		got := 0
		if err := to.Receive(func(_ FrameType, body []byte) error { got = len(body); return errEnded }); got != size {
			t.Errorf("got %d bytes and %v, want %d", got, err, size)
		}
		if silence := time.Since(to.lastHeard()); silence > time.Second {
			t.Errorf("got a silence of %v, want each piece to be a sign of life", silence)
		}
	})
}

func TestAnotherClusterRefusesAFollower(t *testing.T) {
	c := &Client{first: single, config: ClientConfig{Follower: struct{ Follower }{}}}
	if err := c.acceptView(&remote.View{Groups: 2}); !errors.Is(err, ErrRefused) {
		t.Errorf("got %v, want ErrRefused", err)
	}
}
