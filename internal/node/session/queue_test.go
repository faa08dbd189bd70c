package session

import (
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
