package live

import (
	"fmt"
	"math"
	"time"

	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/msg/codec"
	"github.com/holdfast-io/holdfast/internal/msg/remote"
	"github.com/holdfast-io/holdfast/internal/node/pools"
	"github.com/holdfast-io/holdfast/internal/node/session"
)

// Path is the path at which a server accepts the sessions of workers.
const Path = session.Path + "/work"

// send queues a frame on a connection.
func send(to *session.Conn, f pools.Frame) {
	var t session.FrameType
	switch f.(type) {
	case *pools.Task:
		t = session.FrameTask
	case *pools.Progress:
		t = session.FrameProgress
	case *pools.Room:
		t = session.FrameRoom
	case *pools.Cancel:
		t = session.FrameCancel
	case *remote.Taken:
		t = session.FrameTaken
	case *remote.Report:
		t = session.FrameReport
	case *remote.View:
		t = session.FrameView
	}
	to.Queue(t, f)
}

// decode decodes a frame of package pools. It skips the fields of later versions.
func decode(t session.FrameType, body []byte) (f pools.Frame, err error) {
	switch t {
	case session.FrameTask:
		f = new(pools.Task)
	case session.FrameProgress:
		f = new(pools.Progress)
	case session.FrameRoom:
		f = new(pools.Room)
	case session.FrameCancel:
		f = new(pools.Cancel)
	case session.FrameTaken:
		f = new(remote.Taken)
	case session.FrameReport:
		f = new(remote.Report)
	default:
		return nil, fmt.Errorf("unknown frame type %d", t)
	}
	return f, codec.DecodeKnown("frame", body, f)
}

// clock is the monotonic time of a stepped value, with the timer for its next step.
type clock struct {
	began   time.Time
	timer   *time.Timer
	planned msg.Time // of timer; 0: it has fired
}

func (c *clock) start(step func()) {
	c.began = time.Now()
	c.timer = time.AfterFunc(math.MaxInt64, step)
}

func (c *clock) at(t time.Time) msg.Time { return 1 + msg.Time(max(t.Sub(c.began), 0)) }

func (c *clock) now() msg.Time { return 1 + msg.Time(time.Since(c.began)) }

// plan sets the timer for a time, or 0, unless it fires before.
func (c *clock) plan(next msg.Time) {
	if next > 0 && (c.planned == 0 || next < c.planned) {
		c.planned = next
		c.timer.Reset(time.Duration(next - c.now()))
	}
}
